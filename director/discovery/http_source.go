package discovery

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/checker"
)

const (
	httpInterval = 5 * time.Second // between two requests
	findTimeout  = 5 * time.Second // for an answer by HTTP or DNS
	maxRedirects = 10
)

// httpSource requests a list in the format http_sd.
type httpSource struct {
	details
	url    string
	most   int // real servers
	client *http.Client
}

// newHTTPClient returns a client that stays on the host of the URL, and accepts less header than the default of 10 MB.
func newHTTPClient() *http.Client {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.MaxResponseHeaderBytes = 64 << 10
	// A request that times out doesn't close its HTTP/2 connection. Without pings, a dead one would be used again.
	transport.HTTP2 = &http.HTTP2Config{SendPingTimeout: httpInterval + time.Second, PingTimeout: findTimeout / 2}
	trusting := &checker.Transport{Base: transport}
	return &http.Client{Transport: trusting, CheckRedirect: func(next *http.Request, before []*http.Request) error {
		if host := next.URL.Hostname(); !strings.EqualFold(host, before[0].URL.Hostname()) {
			return fmt.Errorf("the answer redirects to another host, %q; if that is right, write its URL", host)
		}
		first := before[0].URL
		maySendSecret := first.User != nil || first.RawQuery != ""
		if maySendSecret && first.Scheme == "https" && next.URL.Scheme != "https" {
			return errors.New("the answer redirects from https to http, which would send the login or the query unencrypted")
		}
		if len(before) == maxRedirects {
			return fmt.Errorf("stopped after %d redirects", maxRedirects)
		}
		return nil
	}}
}

func (s *httpSource) Find(ctx context.Context) ([]Server, time.Duration, error) {
	data, err := s.get(ctx)
	if err == nil {
		data, err = listText(data)
	}
	if err != nil {
		return nil, httpInterval, err
	}
	var servers []Server
	servers, s.details, err = parseJSON(data, s.most)
	return servers, httpInterval, err
}

func (s *httpSource) get(ctx context.Context) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	q, err := http.NewRequestWithContext(ctx, http.MethodGet, s.url, nil)
	if err != nil {
		return nil, err
	}
	q.Header.Set("Accept", "application/json")
	q.Header.Set("X-Prometheus-Refresh-Interval-Seconds", fmt.Sprint(httpInterval.Seconds()))
	r, err := s.client.Do(q)
	if err != nil {
		return nil, plain(err)
	}
	defer r.Body.Close()
	if r.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the answer is %s, not 200 OK", r.Status)
	}
	limit := jsonBytes(s.most)
	if r.ContentLength > int64(limit) {
		return nil, tooLarge(limit, s.most)
	}
	data, err := io.ReadAll(io.LimitReader(r.Body, int64(limit)+1)) // Body is what a compressed answer expands to
	if len(data) > limit {
		return nil, tooLarge(limit, s.most)
	}
	return data, plain(err)
}
