package orchestrator

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/realserver/host/escape"
	"github.com/ipvsd/ipvsd/realserver/host/safefile"
)

const (
	requestTimeout = 5 * time.Second
	maxAnswer      = 128 << 20 // a Kubernetes node has about 15 KB
)

// get requests JSON from the API and decodes it into answer. Each request has its own connection and reads
// token_file and ca again, so neither a dead connection nor an old token outlasts it.
func (o *Lister) get(ctx context.Context, path, query string, answer any) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	u := cmp.Or(o.api, &url.URL{Scheme: "http", Host: "docker"}).JoinPath(path)
	u.RawQuery = query
	q, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return err
	}
	token := o.token
	if o.tokenFile != "" {
		if token, err = readText(o.tokenFile); err != nil {
			return fmt.Errorf("token_file: %w", err)
		}
	}
	if token != "" {
		q.Header.Set("Authorization", "Bearer "+token)
	}
	q.Header.Set("Accept", "application/json")
	transport, server, err := o.transport(u)
	if err != nil {
		return err
	}
	data, err := fetch(transport, q)
	if err == nil {
		err = decode(data, answer)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("no answer within %s", requestTimeout)
	}
	if errors.Is(err, http.ErrSchemeMismatch) {
		err = errors.New("the server doesn't use TLS; to send everything unencrypted, including a token, " +
			"begin the setting api with http://")
	}
	if err != nil {
		sent := "/" + strings.TrimPrefix(u.Path, "/")
		return fmt.Errorf("GET %s from %s: %s", escape.Excerpt(sent), server, escape.Excerpt(err.Error()))
	}
	return nil
}

// transport returns the way to the API, and its name for messages.
func (o *Lister) transport(u *url.URL) (_ http.RoundTripper, server string, err error) {
	t := &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true}
	server = u.Hostname() + " port " + cmp.Or(u.Port(), u.Scheme)
	if o.source == "docker" || o.source == "swarm" {
		t.Proxy, server = nil, o.socket
		t.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", o.socket)
		}
	}
	if o.ca != "" && u.Scheme == "https" {
		text, err := readText(o.ca)
		if err != nil {
			return nil, "", fmt.Errorf("ca: %w", err)
		}
		t.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool()}
		if !t.TLSClientConfig.RootCAs.AppendCertsFromPEM([]byte(text)) {
			return nil, "", fmt.Errorf("ca: %s has no certificate in PEM format", o.ca)
		}
		return t, escape.Excerpt(server), nil
	}
	return &checker.Transport{Base: t}, escape.Excerpt(server), nil
}

func readText(path string) (string, error) {
	f, err := safefile.ReadFile(path, safefile.ReadOptions{Limit: maxFile})
	if err != nil {
		return "", err
	}
	text, err := escape.Text(f.Data)
	return strings.TrimSpace(string(text)), err
}

// fetch returns the body of an answer. It follows no redirect, which might take the token elsewhere.
func fetch(t http.RoundTripper, q *http.Request) ([]byte, error) {
	client := http.Client{Transport: t, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	r, err := client.Do(q)
	if err != nil {
		return nil, errors.Unwrap(err) // without the URL
	}
	defer r.Body.Close()
	data, err := io.ReadAll(io.LimitReader(r.Body, maxAnswer+1))
	switch {
	case r.StatusCode != http.StatusOK:
		var why struct{ Message string } // of Docker, Marathon and Kubernetes; Nomad sends text
		if json.Unmarshal(data, &why) != nil {
			why.Message = strings.TrimSpace(string(data))
		}
		if to := r.Header.Get("Location"); to != "" {
			why.Message = "it redirects to " + to + "; correct the setting api"
		}
		return nil, errors.New(strings.TrimSuffix(r.Status+": "+why.Message, ": "))
	case len(data) > maxAnswer:
		return nil, fmt.Errorf("the answer has more than %d MiB", maxAnswer>>20)
	}
	return data, err
}

func decode(data []byte, answer any) error {
	err := json.Unmarshal(data, answer)
	if err != nil && !errors.Is(err, errTooMany) {
		return fmt.Errorf("the answer is not in the format of this source's API: %.80q", data)
	}
	return err
}

// getAll requests an array.
func getAll[T any](ctx context.Context, o *Lister, kind, path, query string) (entries[T], error) {
	var answer entries[T]
	if err := o.get(ctx, path, query, &answer); err != nil {
		return nil, err
	}
	return answer, answer.check(kind)
}

// addHost is like list.add for an address that may be a host name.
func (l *list) addHost(ctx context.Context, entry, name string, port int, s server) {
	if name != "" && net.ParseIP(name) == nil {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		addrs, err := net.DefaultResolver.LookupNetIP(ctx, "ip", name)
		if err != nil {
			l.skip(entry, "the address of %s can't be looked up", name)
			l.doubtful = true
			return
		}
		name = slices.MinFunc(addrs, func(a, b netip.Addr) int { return a.Unmap().Compare(b.Unmap()) }).String() // IPv4 first
	}
	l.add(entry, name, port, s)
}
