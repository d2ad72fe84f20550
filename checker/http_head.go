package checker

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httputil"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// This file reads HTTP/1 as health scripts write it. net/http refuses ambiguous answers, to protect
// the next request on the connection. A check has no next request.

// readHead reads a status line and headers. It skips lines that are no headers. If sloppy is true, the end
// of the answer also ends the head.
func readHead(r *bufio.Reader, sloppy bool) (*http.Response, error) {
	readLine := func() (string, error) {
		line, err := r.ReadString('\n')
		if sloppy && err == io.EOF {
			err = nil
		}
		return line, err
	}
	line, err := readLine()
	if err != nil {
		return nil, err
	}
	proto, status, _ := strings.Cut(strings.TrimSpace(line), " ")
	resp := &http.Response{Proto: proto, Status: strings.TrimSpace(status), Header: http.Header{}}
	if !strings.HasPrefix(proto, "HTTP/") {
		return nil, errors.New("not an HTTP answer")
	}
	code, _, _ := strings.Cut(resp.Status, " ")
	if resp.StatusCode, err = strconv.Atoi(code); err != nil || len(code) != 3 || resp.StatusCode < 100 {
		return nil, fmt.Errorf("malformed HTTP status code %q", sample([]byte(code)))
	}
	for {
		if line, err = readLine(); err != nil {
			return nil, err
		}
		if strings.TrimRight(line, "\r\n") == "" {
			return resp, nil
		}
		if name, value, ok := strings.Cut(line, ":"); ok {
			resp.Header.Add(strings.TrimRight(name, " \t"), strings.TrimSpace(value))
		}
	}
}

// bodyOf returns the body that follows the head in r: RFC 9112 section 6.3.
func bodyOf(resp *http.Response, method string, r *bufio.Reader, sloppy bool) io.Reader {
	length, err := strconv.ParseInt(resp.Header.Get("Content-Length"), 10, 64)
	switch code := resp.StatusCode; {
	case method == http.MethodHead, code < http.StatusOK, code == http.StatusNoContent, code == http.StatusNotModified:
		return http.NoBody
	case strings.Contains(strings.ToLower(strings.Join(resp.Header["Transfer-Encoding"], ",")), "chunked"):
		if sloppy {
			return &sloppyChunks{r: r}
		}
		return httputil.NewChunkedReader(r)
	case err != nil || length < 0:
		return untilClosed{r}
	}
	return &sizedBody{io.LimitedReader{R: untilClosed{r}, N: length}}
}

// untilClosed takes a reset for the end of the connection. A script under inetd that never reads
// the request causes one when it exits.
type untilClosed struct{ io.Reader }

func (u untilClosed) Read(p []byte) (int, error) {
	n, err := u.Reader.Read(p)
	if isClosed(err) {
		err = io.EOF
	}
	return n, err
}

func isClosed(err error) bool {
	return err == io.EOF || errors.Is(err, unix.ECONNRESET) || errors.Is(err, unix.EPIPE)
}

// errShortBody means that the connection ended before Content-Length bytes had arrived.
var errShortBody = fmt.Errorf("the body is shorter than announced: %w", io.ErrUnexpectedEOF)

// sizedBody is a body with a Content-Length.
type sizedBody struct{ io.LimitedReader }

func (b *sizedBody) Read(p []byte) (int, error) {
	n, err := b.LimitedReader.Read(p)
	if err == io.EOF && b.N > 0 {
		err = errShortBody
	}
	return n, err
}
