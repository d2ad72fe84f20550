// Package gate tests .ci/run, with a make that only notes its targets.
package gate

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const fakeMake = `#!/bin/sh
echo "$2" >>"$MADE"
[ "$2" != "$FAILING" ]
`

// project is a repository that has only .ci/run and the names of the subjects.
type project struct {
	t   *testing.T
	dir string
}

func newProject(t *testing.T) project {
	p := project{t, t.TempDir()}
	p.sh(`git init -q; mkdir -p .ci bin test/scenario/reload; echo /bin >.gitignore; touch test/scenario/reload/main_test.go`)
	script, err := os.ReadFile("../../.ci/run")
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{".ci/run": string(script), "bin/make": fakeMake} {
		if err := os.WriteFile(filepath.Join(p.dir, name), []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	p.commit()
	return p
}

func (p project) sh(script string) {
	p.t.Helper()
	cmd := exec.Command("sh", "-ec", script)
	cmd.Dir = p.dir
	if out, err := cmd.CombinedOutput(); err != nil {
		p.t.Fatalf("%s: %v\n%s", script, err, out)
	}
}

func (p project) commit() {
	p.sh("git add .; git -c user.name=test -c user.email=test@example.com commit -q --allow-empty -m change")
}

// run returns the parts that have run. It wants a failure if, and only if, a part is to fail.
func (p project) run(failing string, args ...string) []string {
	p.t.Helper()
	made := filepath.Join(p.t.TempDir(), "made")
	cmd := exec.Command(filepath.Join(p.dir, ".ci/run"), args...)
	cmd.Env = append(os.Environ(), "PATH="+p.dir+"/bin:"+os.Getenv("PATH"), "MADE="+made, "FAILING="+failing)
	if out, err := cmd.CombinedOutput(); (err != nil) != (failing != "") {
		p.t.Fatalf("%q fails: got %v\n%s", failing, err, out)
	}
	list, err := os.ReadFile(made)
	if err != nil {
		p.t.Fatal(err)
	}
	return strings.Fields(string(list))
}

func TestGateStopsAtFirstFailure(t *testing.T) {
	if got, want := newProject(t).run("test"), []string{"check", "test"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestGateTrustsNoEarlierRun(t *testing.T) {
	p := newProject(t)
	if first, second := p.run(""), p.run(""); !slices.Equal(first, second) {
		t.Errorf("got %v, and then %v", first, second)
	}
}

func TestAllContinues(t *testing.T) {
	for name, tt := range map[string]struct {
		between func(project)
		begins  string
	}{
		"on the same commit":        {func(project) {}, "test-scenarios-reload"},
		"after a part fails alone":  {func(p project) { p.run("test", "test") }, "test"},
		"not on another commit":     {project.commit, "check"},
		"not with an edited file":   {func(p project) { p.sh("echo >>.gitignore") }, "check"},
		"not after a whole passing": {func(p project) { p.run("", "--all") }, "check"},
	} {
		t.Run(name, func(t *testing.T) {
			p := newProject(t)
			p.run("test-scenarios-reload", "--all")
			tt.between(p)
			if got := p.run("", "--all"); got[0] != tt.begins || !slices.Contains(got, "test-election") {
				t.Errorf("got %v, want %s and the remaining parts", got, tt.begins)
			}
		})
	}
}
