package daemon

import (
	"context"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
)

const missingFilesInterval = 2 * time.Second

// followMissingFiles removes the errors of the start from the status as the files that they name appear.
// It ends with the first change after a reload, because a reload replaces those errors.
func (p *Process) followMissingFiles(ctx context.Context) error {
	for errs := p.startErrors; len(errs) > 0 && worker.Sleep(ctx, missingFilesInterval); {
		if remaining := errs.Remaining(); len(remaining) < len(errs) {
			if !p.director.UpdateFileError(ctx, remaining.Error()) {
				break
			}
			p.Log.Info("a file that was unusable at the start can be used now", "remaining_errors", len(remaining))
			errs = remaining
		}
	}
	return nil
}
