# Installs this tree with the Go tool: bash go-install.sh FOLDER VERSION
#   FOLDER/proxy        a module proxy that has the tree as VERSION
#   FOLDER/go/bin       ipvsd from that proxy
#   FOLDER/checkout-bin ipvsd from a checkout that is one commit further
set -euo pipefail
folder=$1 version=v$2 module=github.com/ipvsd/ipvsd
mkdir -p "$folder/checkout" "$folder/proxy/$module/@v"
cd ../../..
git ls-files -z --cached --others --exclude-standard | tar -c --null -T - --ignore-failed-read | tar -xC "$folder/checkout"
cd "$folder/checkout"
export GIT_CONFIG_GLOBAL=/dev/null GIT_{AUTHOR,COMMITTER}_{NAME,EMAIL}=test CGO_ENABLED=0 GOFLAGS='-trimpath -modcacherw'
git init -q && git add . && git commit -qm release && git tag "$version"

files=$folder/proxy/$module/@v
mapfile -t other_modules < <(git ls-files '*/go.mod' | sed 's/^/:!/; s/go.mod$//')
git archive --format=zip -0 --prefix="$module@$version/" -o "$files/$version.zip" HEAD . "${other_modules[@]}"
cp go.mod "$files/$version.mod"
echo "{\"Version\": \"$version\"}" >"$files/$version.info"
echo "$version" >"$files/list"

git commit -qm next --allow-empty
GOBIN=$folder/checkout-bin go install ./cmd/ipvsd
proxies=file://$folder/proxy,file://$(go env GOMODCACHE)/cache/download,$(go env GOPROXY)
cd "$folder"
rm -rf checkout
GOPROXY=$proxies GOSUMDB=off GOPATH=$folder/go GOMODCACHE=$folder/go/pkg/mod GOBIN=$folder/go/bin go install $module/cmd/ipvsd@latest
