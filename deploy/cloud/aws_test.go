package cloud

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/deploy/cloud/cloudtest"
)

func writeFile(t *testing.T, name, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(file, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
	return file
}

// TestFailBack moves the Elastic IP back and forth between machines that need a public address to reach the API.
func TestFailBack(t *testing.T) {
	aws := shops[0]
	for setting, want := range map[string][]string{
		"private=10.0.1.111, 10.0.1.112\n": {"(eni-01, 10.0.1.111)\n", "(eni-02, 10.0.1.112)\n", "moved 203.0.113.5 here (eni-01, 10.0.1.111)\n"},
		"":                                 {"own address 198.51.100.11. To fail back, add private=", "moved", "no public address, so it needs"},
		"private=10.0.1.11 10.0.1.113\n":   {"(eni-01, 10.0.1.11)", "eni-02 has none of 10.0.1.11 10.0.1.113"},
	} {
		c := cloudtest.New(aws.kind, aws.address, "203.0.113.5", aws.machines, nil)
		for i, say := range want {
			machine := aws.machines[i%2]
			handler := c.API()
			if c.PublicAddress(machine) == "" { // a closed port could go to another server
				handler = http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
			}
			api := httptest.NewServer(handler)
			metadata := httptest.NewServer(c.Metadata(func(*http.Request) string { return machine }))
			out, code := aws.run(t, writeFile(t, "settings", aws.settings+setting), "EC2_ENDPOINT="+api.URL, "METADATA_ENDPOINT="+metadata.URL)
			if !strings.Contains(out, say) || (code == 0) != (c.Holder() == machine) {
				t.Errorf("%qmove %d: exit status %d, %s has it; want %q in\n%s", setting, i+1, code, c.Holder(), say, out)
			}
			api.Close()
			metadata.Close()
		}
	}
}

// TestEndpoint: a stand-in for curl passes on only the requests for the metadata, and names the URL of the others.
func TestEndpoint(t *testing.T) {
	curl, err := exec.LookPath("curl")
	if err != nil {
		t.Fatal(err)
	}
	standIn := writeFile(t, "curl", `#!/bin/sh
case "$*" in *https://*) for last; do :; done; echo "curl: not sent to $last"; exit 7 ;; esac
exec `+curl+` "$@"`)
	aws := shops[0]
	for region, want := range map[string]string{
		"eu-central-1": "https://ec2.eu-central-1.amazonaws.com/", "cn-north-1": "https://ec2.cn-north-1.amazonaws.com.cn/",
	} {
		imds := cloudtest.New(aws.kind, aws.address, "203.0.113.5", aws.machines, nil).Metadata(func(*http.Request) string { return "eni-01" })
		metadata := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if strings.HasSuffix(r.URL.Path, "/region") {
				_, _ = io.WriteString(w, region)
			} else {
				imds.ServeHTTP(w, r)
			}
		}))
		// Should the stand-in not be found, curl's only way out is a proxy that is the mock itself.
		out, _ := aws.run(t, writeFile(t, "settings", aws.settings), "METADATA_ENDPOINT="+metadata.URL, "EC2_ENDPOINT=",
			"PATH="+filepath.Dir(standIn)+":"+os.Getenv("PATH"), "https_proxy="+metadata.URL)
		if !strings.Contains(out, "not sent to "+want) {
			t.Errorf("%s: %s", region, out)
		}
		metadata.Close()
	}
}
