package member

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"os"
	"reflect"

	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/connsync/relay"
	"github.com/ipvsd/ipvsd/director/state"
)

// addressRecord is the file in the state directory that lists the addresses that a director manages. With it, the next process
// removes those that left the configuration meanwhile, and none that a stopped director with another state directory has left.
type addressRecord struct {
	Addresses []netip.Addr `json:"addresses"`
	SyncID    uint8        `json:"sync_id,omitempty"`   // of the sync daemons, which may outlive the process; 0: it runs none
	Streaming []string     `json:"streaming,omitempty"` // the addresses of the other directors that need no multicast

	Election electionRecord `json:"election,omitzero"`
}

// readAddressRecord returns a record whose Addresses are nil if there is none.
func readAddressRecord(stateDir string) (addressRecord, error) {
	return state.Load[addressRecord](state.Addresses, stateDir)
}

// managedAddresses returns the addresses that a director with this configuration may add.
func managedAddresses(cfg *config.Config) []netip.Addr {
	list := []netip.Addr{}
	if !cfg.Director.LeaveAddresses {
		for _, w := range WantedAddresses(cfg) {
			list = append(list, w.Addr.Addr())
		}
	}
	return list
}

// earlierAddresses returns the addresses that an earlier process may have left. A release without the record is known by its list
// of virtual services. It took all marked addresses for its own.
func earlierAddresses(stateDir string) []netip.Addr {
	record, err := readAddressRecord(stateDir)
	missing := err == nil && record.Addresses == nil
	if _, unused := os.Stat(state.Services.Path(stateDir)); missing && unused == nil {
		return markedAddresses()
	}
	return record.Addresses
}

func markedAddresses() (list []netip.Addr) {
	kernel, _ := vip.Read() // the keeper reports this error
	for _, h := range kernel.Held {
		if h.Managed {
			list = append(list, h.Addr.Addr())
		}
	}
	return list
}

func (m *Member) record() {
	m.recording.Lock()
	defer m.recording.Unlock()
	_, _, streaming := m.sync.multicast.state()
	m.recorded = m.Election().Memory
	recordAddresses(&m.addressRecord, m.cfg.Load(), electionRecord{machineBoot(), m.recorded}, streaming...)
}

func (m *Member) electionIsRecorded() bool {
	m.recording.Lock()
	defer m.recording.Unlock()
	return reflect.DeepEqual(m.recorded, m.Election().Memory)
}

// recordAddresses writes the record if it has changed.
func recordAddresses(disk *worker.Task, cfg *config.Config, election electionRecord, streaming ...string) {
	dir, record := cfg.Director.StateDir, addressRecord{Addresses: managedAddresses(cfg), Streaming: streaming, Election: election}
	if cfg.Cluster != nil && wantsSync(cfg) {
		record.SyncID = uint8(cfg.Cluster.Sync.ID)
	}
	_ = state.Addresses.Save(disk, dir, state.JSON(record, ""))
}

// RemoveAddresses removes the addresses, routes and rules that a killed director with this state directory has left. Without a
// record there, these are all of ipvsd's that no running director has.
func RemoveAddresses(ctx context.Context, stateDir string, log *slog.Logger) error {
	left, _ := readAddressRecord(stateDir) // a damaged one counts as none
	if left.Addresses == nil {
		left.Addresses = markedAddresses()
	}
	keeper := vip.New(log)
	keeper.Claim(nil, left.Addresses)
	return keeper.Release(ctx)
}

// StopSync stops the sync daemons that a director with this state directory has left, and prints each step.
func StopSync(stateDir string, out io.Writer) error {
	record, _ := readAddressRecord(stateDir) // without it, the daemons may be another program's
	if record.SyncID == 0 {
		return nil
	}
	steps, err := relay.Clean()
	for _, step := range steps {
		fmt.Fprintln(out, step)
	}
	return err
}
