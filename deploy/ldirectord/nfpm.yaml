# deploy/package sets the variables and makes what lies in ${STAGE}.
name: ipvsd-ldirectord
arch: all
platform: linux
version: ${VERSION}
version_schema: none
release: "1"
section: net
priority: optional
maintainer: The ipvsd team <ipvsd@users.noreply.github.com>
description: |
  ipvsd in the place of ldirectord
  Makes ipvsd the command ldirectord, for systemd, the init script, Pacemaker
  and heartbeat. It reads ldirectord.cf as it is. Running daemons are replaced
  while the kernel continues to forward.
  .
  The package ldirectord may stay installed. Removing this package returns to it.
license: Apache-2.0
depends: ["ipvsd (>= ${VERSION}-1)", procps]
provides: [ldirectord]
recommends: [ipvsadm, logrotate]
contents:
  - { src: ../bin/ipvsd, dst: /usr/sbin/ldirectord, type: symlink }
  - { src: deploy/ldirectord/ldirectord.service, dst: /usr/lib/systemd/system/ldirectord.service, file_info: { mode: 0644 } }
  - { src: deploy/ldirectord/install.conf, dst: /usr/lib/systemd/system/ldirectord.service.d/install.conf, file_info: { mode: 0644 } }
  - { src: deploy/ldirectord/daemons, dst: /usr/lib/ipvsd/ldirectord-daemons, file_info: { mode: 0755 } }
  - { src: deploy/ldirectord/needrestart.conf, dst: /etc/needrestart/conf.d/ipvsd-ldirectord.conf, type: config, file_info: { mode: 0644 } }
  # postinst copies these to /etc.
  - { src: deploy/ldirectord/etc/init.d/ldirectord, dst: /usr/share/ipvsd-ldirectord/etc/init.d/ldirectord, file_info: { mode: 0755 } }
  - { src: deploy/ldirectord/etc/default/ldirectord, dst: /usr/share/ipvsd-ldirectord/etc/default/ldirectord, file_info: { mode: 0644 } }
  - { src: deploy/ldirectord/etc/logrotate.d/ldirectord, dst: /usr/share/ipvsd-ldirectord/etc/logrotate.d/ldirectord, file_info: { mode: 0644 } }
  - { dst: /etc/ha.d/resource.d, type: dir, file_info: { mode: 0755 } }
  - { src: "${STAGE}/changelog.Debian.gz", dst: /usr/share/doc/ipvsd-ldirectord/changelog.Debian.gz, expand: true, file_info: { mode: 0644 } }
  - { src: deploy/copyright, dst: /usr/share/doc/ipvsd-ldirectord/copyright, file_info: { mode: 0644 } }
  - { src: deploy/ldirectord/lintian-overrides, dst: /usr/share/lintian/overrides/ipvsd-ldirectord, file_info: { mode: 0644 } }
scripts:
  preinstall: deploy/ldirectord/preinst
  postinstall: deploy/ldirectord/postinst
  preremove: deploy/ldirectord/prerm
  postremove: deploy/ldirectord/postrm
deb:
  triggers:
    # postinst runs again after each change of the packages ipvsd and ldirectord.
    interest_noawait: [/usr/bin/ipvsd, /usr/sbin/ldirectord.distrib]
