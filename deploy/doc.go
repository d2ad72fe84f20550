// Package deploy has the files that install and run ipvsd. Its folders have examples of the configuration, the alerts
// for Prometheus and the dashboard for Grafana; see also ansible, cloud, discover and routing.
//   - ipvsd.service: the rights, the memory limit and the restarts of the daemon
//   - secure-directories: who owns which directory, also after an upgrade; before-start: the owner of the cluster key, and the group of ipvsd.toml
//   - one-director: ipvsd.service and ldirectord.service never run together
//   - package: builds the Debian packages, and writes their changelog, licenses and completion for shells
//   - debian: what only the package ipvsd needs. nfpm.yaml lists its files; postinst, prerm and postrm say what an
//     installation, an upgrade and a removal do
//   - ldirectord: the second package, ipvsd-ldirectord; its preinst says how it takes the place of Debian's
//   - repository: adds packages to a signed apt repository
//   - container: builds the image, and has a Compose file and a static pod; licenses: prints those of the binary's modules
//   - deps: installs what tests need; in-debian13: runs a command in that release
package deploy
