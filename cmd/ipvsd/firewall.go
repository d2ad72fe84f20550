package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/firewall"
)

func newFirewallCommand(e *env) *cobra.Command {
	var file, format string
	formats := []string{string(firewall.UFW), string(firewall.Nftables), string(firewall.Firewalld), string(firewall.Iptables)}
	c := &cobra.Command{
		Use:   "firewall [-c FILE] [--format FORMAT]",
		Short: "Print the rules that the director's firewall needs; change nothing",
		Long: `Prints the rules that open the ports of the virtual services, of the cluster and of
the connection sync, and that let the replies of real servers with nat pass. For
nftables they are a file for "nft -f", for the others a shell script. Docker's rules
are in iptables. "ipvsd doctor" says which rules are missing.`,
		Example: "  ipvsd firewall --format ufw | sudo sh\n  sudo ipvsd firewall --format nftables | sudo nft -f -",
		Args:    cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			if !slices.Contains(formats, format) {
				return fmt.Errorf("--format is %q; write one of %s", format, strings.Join(formats, ", "))
			}
			f := readConfig(file)
			readState := f.stateReader()
			cfg, err := e.load(f)
			if err != nil {
				return err
			}
			if state := readState(cfg.Director.StateDir); state.err == nil {
				cfg, _ = state.lists.Merge(cfg)
			} else if slices.ContainsFunc(cfg.Virtuals, func(v config.Virtual) bool { return v.Discover != nil }) {
				return fmt.Errorf("read the discovered real servers: %v", state.err)
			}
			_, err = fmt.Fprint(e.stdout, firewall.Rules(cfg, firewall.Format(format)))
			return err
		},
	}
	fileFlag(c, &file)
	c.Flags().StringVar(&format, "format", string(firewall.Nftables), "the firewall: "+strings.Join(formats, ", "))
	completeFlag(c, "format", formats)
	return c
}
