# Sourced in the project's root by the scripts that plant faults, with the subject of their scenarios as its argument.
# They change no source file.
scenarios=./test/scenario/$1
export CGO_ENABLED=0
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
go test -trimpath -vet=off -c -o "$dir/scenario.test" "$scenarios"

# Builds ipvsd with a fault, and wants the scenarios that the flags select to complain.
must_catch() { # must_catch NAME COMPLAINT FILE SED-SCRIPT FLAG...
	sed -E "$4" "$3" >"$dir/planted.go"
	if cmp -s "$3" "$dir/planted.go"; then
		echo "$1: the fault no longer fits $3"
		exit 2
	fi
	printf '{"Replace": {"%s": "%s"}}' "$PWD/$3" "$dir/planted.go" >"$dir/overlay.json"
	go build -trimpath -overlay "$dir/overlay.json" -o "$dir/ipvsd" ./cmd/ipvsd
	(cd "$scenarios" && IPVSD_BINARY=$dir/ipvsd "$dir/scenario.test" "${@:5}") >"$dir/output" 2>&1 || true
	if ! grep "$2" "$dir/output"; then
		cat "$dir/output"
		echo "$1: not caught"
		exit 1
	fi
	echo "$1: caught"
}
