package checker

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

var grpcKind = kind{
	typ: GRPC, keys: keysOf("grpc_service", "virtualhost", "tls"),
	build: dialogue(checkGRPC),
}

// checkGRPC calls grpc.health.v1.Health/Check over the HTTP/2 client of net/http.
func checkGRPC(ctx context.Context, s *session) Result {
	ctx, cancel := context.WithDeadline(ctx, s.until)
	defer cancel()
	req := s.grpcRequest(ctx)
	s.t.sent("POST " + req.URL.String() + " service " + quote(s.spec.GRPCService))
	s.await("the answer to Check")
	resp, err := s.conn.roundTrip(req)
	if err != nil {
		return s.failGRPC(err)
	}
	defer s.conn.goAway(resp)
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxGRPC+1))
	if s.t != nil {
		s.t.done("answer")
		var trailer strings.Builder
		_ = resp.Trailer.Write(&trailer)
		s.t.received(headText(resp) + trailer.String())
	}
	if err != nil {
		return s.failGRPC(err)
	}
	if len(body) > maxGRPC {
		return bad("the answer is longer than 16 KiB")
	}
	return s.judgeGRPC(resp, body)
}

// maxGRPC is the maximum length of an answer. A normal one has seven bytes.
const maxGRPC = 16 << 10

func (s *session) grpcRequest(ctx context.Context) *http.Request {
	u := &url.URL{Scheme: "http", Host: or(s.spec.VirtualHost, s.spec.Target.String()), Path: "/grpc.health.v1.Health/Check"}
	if s.usesTLS() {
		u.Scheme = "https"
	}
	body := grpcQuestion(s.spec.GRPCService)
	req := &http.Request{
		Method: http.MethodPost, URL: u, Host: u.Host,
		Header: http.Header{
			"Content-Type": {"application/grpc"},
			"Te":           {"trailers"},
			"User-Agent":   {userAgent},
			"Grpc-Timeout": {strconv.FormatInt(max(1, time.Until(s.until).Milliseconds()), 10) + "m"},
		},
		Body:          io.NopCloser(strings.NewReader(string(body))),
		ContentLength: int64(len(body)),
	}
	return req.WithContext(ctx)
}

// failGRPC returns the verdict for an answer that net/http does not understand. Any other
// error ends the dialogue. net/http reports connection errors in several forms, so failGRPC
// also looks at the deadline and at the connection itself.
func (s *session) failGRPC(err error) Result {
	seen := s.conn.traffic()
	switch {
	case errors.As(err, new(unexpectedReply)):
		return bad(err.Error())
	case !time.Now().Before(s.until), os.IsTimeout(err):
		r := failed(os.ErrDeadlineExceeded, waiting, s.spec.Timeout) // the server may have sent frames, but no answer
		r.Reason = s.step(r.Reason)
		return r
	case seen.err != nil, errors.Is(err, context.Canceled), errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		s.failLibrary(err)
	}
	return bad("invalid HTTP/2 answer: " + sample([]byte(err.Error())))
}

// judgeGRPC returns the verdict from the status of the call and the serving status in the
// answer.
func (s *session) judgeGRPC(resp *http.Response, body []byte) Result {
	kind := resp.Header.Get("Content-Type")
	if resp.StatusCode != http.StatusOK || !strings.HasPrefix(kind, "application/grpc") {
		return bad("not gRPC: status " + strconv.Itoa(resp.StatusCode) + ", content type " + quote(sample([]byte(kind))))
	}
	code, message := resp.Trailer.Get("Grpc-Status"), resp.Trailer.Get("Grpc-Message")
	if code == "" { // an answer without a body has the status in its headers
		code, message = resp.Header.Get("Grpc-Status"), resp.Header.Get("Grpc-Message")
	}
	if code != "0" {
		return bad(grpcReason(code, message, s.spec.GRPCService))
	}
	status, err := parseGRPC(body)
	if err != nil {
		return bad(err.Error())
	}
	return Result{OK: status == grpcServing, Reason: status.String()}
}

// The code below encodes and decodes the messages of grpc.health.v1. gRPC puts a prefix
// before each message: one byte for the compression flag and four bytes for the length.

const grpcFrame = 5

// grpcQuestion returns a HealthCheckRequest with its prefix. Field 1 is the service.
func grpcQuestion(service string) []byte {
	var message []byte
	if service != "" {
		message = protowire.AppendString(protowire.AppendTag(nil, 1, protowire.BytesType), service)
	}
	return append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))), message...)
}

// grpcStatus is HealthCheckResponse.ServingStatus.
type grpcStatus uint64

const grpcServing grpcStatus = 1

func (s grpcStatus) String() string {
	words := []string{"UNKNOWN", "SERVING", "NOT_SERVING", "SERVICE_UNKNOWN"}
	if s < grpcStatus(len(words)) {
		return words[s]
	}
	return "serving status " + strconv.FormatUint(uint64(s), 10)
}

const errNotGRPC = unexpectedReply("not an answer of grpc.health.v1")

// parseGRPC parses a HealthCheckResponse with its prefix. A missing status means 0,
// UNKNOWN.
func parseGRPC(b []byte) (grpcStatus, error) {
	if len(b) < grpcFrame || b[0] != 0 || uint64(binary.BigEndian.Uint32(b[1:])) != uint64(len(b)-grpcFrame) {
		return 0, errNotGRPC
	}
	var status grpcStatus
	for b = b[grpcFrame:]; len(b) > 0; {
		field, kind, size := protowire.ConsumeField(b)
		if size < 0 || field == 1 && kind != protowire.VarintType {
			return 0, errNotGRPC
		}
		if field == 1 {
			_, _, tag := protowire.ConsumeTag(b)
			value, _ := protowire.ConsumeVarint(b[tag:])
			status = grpcStatus(value)
		}
		b = b[size:]
	}
	return status, nil
}

// grpcWords holds the names of the gRPC status codes.
var grpcWords = map[string]string{
	"1": "CANCELLED", "2": "UNKNOWN", "3": "INVALID_ARGUMENT", "4": "DEADLINE_EXCEEDED", "5": "NOT_FOUND",
	"6": "ALREADY_EXISTS", "7": "PERMISSION_DENIED", "8": "RESOURCE_EXHAUSTED", "9": "FAILED_PRECONDITION",
	"10": "ABORTED", "11": "OUT_OF_RANGE", "12": "UNIMPLEMENTED", "13": "INTERNAL", "14": "UNAVAILABLE",
	"15": "DATA_LOSS", "16": "UNAUTHENTICATED",
}

func grpcReason(code, message, service string) string {
	word := grpcWords[code]
	switch {
	case code == "":
		return "the answer has no gRPC status"
	case code == "5":
		return "NOT_FOUND: the server has no service " + quote(service)
	case code == "12":
		return "UNIMPLEMENTED: the server has no grpc.health.v1"
	case word == "":
		word = "gRPC status " + sample([]byte(code))
	}
	if text, err := url.PathUnescape(message); err == nil {
		message = text
	}
	if message = strings.TrimSpace(message); message != "" {
		word += ": " + sample([]byte(message))
	}
	return word
}
