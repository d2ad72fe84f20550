# Makes Debian's package ldirectord again from its installed files, with its own scripts: sh repack-ldirectord.sh FOLDER
# ldirectord.deb is that version, ldirectord-next.deb a later one with other files. The lab's dpkg doesn't know the
# packages that it depends on, so that list is left out.
set -eu
tree=$1/ldirectord
mkdir -p "$tree/DEBIAN"
dpkg-query -L ldirectord | while read -r path; do
  if [ -d "$path" ]; then mkdir -p "$tree$path"; elif [ -e "$path" ]; then cp -a "$path" "$tree$path"; fi
done
for script in preinst postinst prerm postrm conffiles; do cp "/var/lib/dpkg/info/ldirectord.$script" "$tree/DEBIAN/$script"; done
dpkg-query -s ldirectord | grep -E '^(Package|Version|Architecture|Maintainer|Description):' >"$tree/DEBIAN/control"
dpkg-deb --root-owner-group -Znone -b "$tree" "$1/ldirectord.deb"
sed -i '/^Version:/s/$/+next/' "$tree/DEBIAN/control"
for file in etc/init.d etc/default; do echo '# next' >>"$tree/$file/ldirectord"; done
dpkg-deb --root-owner-group -Znone -b "$tree" "$1/ldirectord-next.deb"
rm -r "$tree"
