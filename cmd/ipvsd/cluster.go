package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/spf13/cobra"

	"github.com/ipvsd/ipvsd/cluster/gossip"
	"github.com/ipvsd/ipvsd/cmd/ipvsd/rights"
	"github.com/ipvsd/ipvsd/director/api"
)

func newClusterCommand(e *env) *cobra.Command {
	c := &cobra.Command{Use: "cluster", Short: "Manage the cluster key, the secret that the directors share"}
	var out string
	keygen := &cobra.Command{
		Use:   "keygen [-o FILE]",
		Short: "Create a cluster key: 32 random bytes in base64",
		Long: `Prints a new cluster key, or writes it to a file that only its owner may read: the
user ipvsd, if the package created that user. All directors need the same key.
"ipvsd cluster rotate" changes it while the cluster runs.

To change it by hand, do each step on all directors before the next one: add the
new key as the last line of the key file and reload (SIGHUP); make it the first
line and reload; remove the old line and reload. The first line encrypts; every
line decrypts.`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			key := gossip.GenerateKey()
			if out == "" {
				_, err := fmt.Fprintln(e.stdout, key)
				return err
			}
			err := rights.CreateSecret(out, key)
			if errors.Is(err, fs.ErrExist) {
				return fmt.Errorf("%s exists; a key in use is not overwritten", out)
			}
			if err == nil {
				_, err = fmt.Fprintf(e.stdout, "wrote %s; copy it to every director, readable by its owner only\n", out)
			}
			return err
		},
	}
	keygen.Flags().StringVarP(&out, "output", "o", "", "write it to this file, which must not exist")
	c.AddCommand(keygen, newRotateCommand(e))
	return c
}

func newRotateCommand(e *env) *cobra.Command {
	var socket string
	var request api.RotateRequest
	c := &cobra.Command{
		Use:   "rotate",
		Short: "Change the cluster key on all directors, without an outage",
		Long: `Makes the director on this machine create a new key and send it to all others: all
install it beside the old one, then all use it, then all remove the old one, in
memory and in their key files. Each step waits until every director in [cluster]
join has finished the step before. If a director is missing or refuses, the
rotation stops and the command prints how far it came. The cluster still works
then; to continue, run the command again on any director that has the new key.

The key is never shown. It is encrypted for each director, so an attacker who has
the old key and only listens can't read it. One who has the old key and can change
packets between the directors could: then copy a new key by hand ("ipvsd cluster
keygen -h"). Update other copies of the key file, such as in a configuration
management system. Exit status: 0 changed, 1 not changed, or not on all directors.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var a gossip.Rotation
			if err := api.NewClient(socket).Post(cmd.Context(), "/v1/cluster/rotate", request, &a); err != nil {
				return err
			}
			return printRotation(e.stdout, &a)
		},
	}
	c.Flags().BoolVar(&request.Anew, "anew", false, "abandon an unfinished rotation and start a new one")
	socketFlag(c, &socket)
	return c
}

func printRotation(w io.Writer, a *gossip.Rotation) error {
	for _, s := range a.Steps {
		text := "done"
		if !s.OK {
			text = s.Text
		}
		fmt.Fprintf(w, "%-8s %-16s %s\n", s.Step, s.Director, text)
	}
	if !a.Done {
		return fmt.Errorf("cluster rotate: %s", a.StoppedAt)
	}
	_, err := fmt.Fprintf(w, "all directors use the new key, fingerprint %s, and no other key\n", a.Key)
	return err
}
