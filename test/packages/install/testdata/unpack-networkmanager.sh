#!/bin/sh
# Packs NetworkManager and the libraries that this machine lacks into FOLDER/networkmanager.tar, for the nodes of the tests.
# It is never installed here, where it could take over the network.
set -eu
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
apt-get --simulate --no-install-recommends install network-manager | awk '/^Inst/ { print $2 }' |
  xargs apt-get -qq -o APT::Sandbox::User=root download network-manager
for deb in *.deb; do dpkg -x "$deb" root; done
tar -cf "$1/networkmanager.tar" -C root --exclude locale --exclude doc --exclude man --exclude udev .
