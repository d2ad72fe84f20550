package main

import (
	"github.com/spf13/cobra"

	"github.com/ipvsd/ipvsd/cmd/ipvsd/initfile"
	"github.com/ipvsd/ipvsd/director/config"
)

func newInitCommand(e *env) *cobra.Command {
	var vips, reals, join []string
	var output string
	c := &cobra.Command{
		Use:   "init [--vip ADDRESS:PORT --real A,B --join A,B] [-o FILE]",
		Short: "Write a first configuration file, and print the next steps",
		Long: `Writes a short configuration for web servers with direct routing, and prints the
commands that set up the real servers and start the directors. It asks for missing
values; with --vip and --real it asks nothing. It compares the addresses with
this machine's interfaces, starts nothing, and never overwrites a file.

Ports 80 and 8080 get an HTTP check, 443 and 8443 an HTTPS check, 3306 a MySQL
check, and others a check that connects. Port 53 gets UDP and TCP, with a DNS query.
Without a port, a VIP gets port 80. Write a real server as NAME=ADDRESS to give it
a name, which commands such as drain then take.

Run it on one director only: the others get a copy of its file and of the cluster
key. That is /etc/ipvsd/cluster.key, or cluster.key beside the file if this user can't
write to /etc/ipvsd. A key that is there already is used.`,
		Example: `  ipvsd init
  ipvsd init --vip 192.168.0.105:80,443 \
    --real web1=192.168.0.101,web2=192.168.0.102 \
    --join 192.168.0.103,192.168.0.104`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return initfile.Run(cmd.Context(), initfile.Options{
				Output: output, Flags: map[string][]string{"vip": vips, "real": reals, "join": join},
				Stdin: cmd.InOrStdin(), Stdout: e.stdout, Stderr: e.stderr, Warn: e.warn,
			})
		},
	}
	c.Flags().StringArrayVar(&vips, "vip", nil, "`ADDRESS:PORT` that clients connect to; may be a list with commas, or be repeated")
	c.Flags().StringArrayVar(&reals, "real", nil, "the `ADDRESSES` of the real servers, separated by commas; each may be NAME=ADDRESS")
	c.Flags().StringArrayVar(&join, "join", nil, "the `ADDRESSES` of the directors of a cluster, separated by commas")
	c.Flags().StringVarP(&output, "output", "o", config.DefaultFile, "the `FILE` to write, which must not exist")
	return c
}
