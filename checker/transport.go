package checker

import (
	"crypto/tls"
	"net/http"
	"sync"
)

// Transport is an http.RoundTripper that follows the system's certificate authorities. When they change, it uses new
// connections, so that the removal of one counts, too.
type Transport struct {
	Base *http.Transport // has all settings except those of TLS

	mu     sync.Mutex
	secure *http.Transport // Base with the authorities of the last request
}

// RoundTrip implements http.RoundTripper.
func (t *Transport) RoundTrip(q *http.Request) (*http.Response, error) {
	if !t.usesTLS(q) {
		return t.Base.RoundTrip(q) // reading the authorities costs memory
	}
	secure, err := t.current()
	if err != nil {
		if q.Body != nil {
			_ = q.Body.Close()
		}
		return nil, err
	}
	return secure.RoundTrip(q)
}

func (t *Transport) usesTLS(q *http.Request) bool {
	if t.Base.Proxy != nil {
		if proxy, _ := t.Base.Proxy(q); proxy != nil && proxy.Scheme == "https" { // the request reports an error
			return true
		}
	}
	return q.URL.Scheme == "https"
}

func (t *Transport) current() (*http.Transport, error) {
	roots, err := SystemAuthorities()
	if err != nil {
		return nil, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.secure != nil {
		if t.secure.TLSClientConfig.RootCAs == roots {
			return t.secure, nil
		}
		t.secure.CloseIdleConnections()
	}
	t.secure = t.Base.Clone()
	t.secure.TLSClientConfig = &tls.Config{RootCAs: roots}
	t.secure.ForceAttemptHTTP2 = true // a TLS configuration would turn it off
	return t.secure, nil
}
