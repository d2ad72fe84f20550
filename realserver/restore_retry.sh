
# Restores the filters of --retry. An interface must be up, so that the operator's own qdisc comes first.
restore_filters() {
  [ -n "$(ip link show dev "$1" up)" ] || return
  @ADD_QDISC@
  tc qdisc show dev "$1" | grep -q '^qdisc clsact' || return
  [ -z "$(tc filter show dev "$1" egress pref @PREFERENCE@)" ] || return
  @ADD_FILTERS@
}

links='@LINKS@'
case $1 in
start | retry) for link in $links; do restore_filters "$link" 2>/dev/null; done ;;
watch) ip -o monitor address | while read -r _; do "$0" retry; done & ;; # an interface may appear later
esac
