package checker

import (
	"crypto/x509"
	"errors"
	"strings"
)

// A check can run to its end although the server's certificate has failed it. All real servers often share one
// certificate, and Result.BadCert then shows which of them still work.

// continuesAfter reports whether a check runs to its end after this error about the server's certificate.
func (s *Spec) continuesAfter(err error, cert *x509.Certificate) bool {
	if s.Follow || s.Quirks.LWP { // a redirect would carry the request to another connection
		return false
	}
	if onlyMinDays := errors.As(err, new(unexpectedReply)); onlyMinDays {
		return true
	}
	rightName := cert.VerifyHostname(s.serverName()) == nil
	return s.Type == HTTPS && !s.maySendSecret() && rightName && clientsMayAccept(err)
}

// maySendSecret reports whether an HTTP check has something that an unverified server must not get.
func (s *Spec) maySendSecret() bool {
	return s.Headers != "" || s.ClientCert != "" || strings.Contains(s.Request, "?")
}

// clientsMayAccept reports whether a verification could succeed with another clock, or with other trusted issuers.
func clientsMayAccept(err error) bool {
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok {
		return invalid.Reason == x509.Expired
	}
	return errors.As(err, new(x509.UnknownAuthorityError))
}

// withBadCert returns the result of a check that continued after err. The rest, r, can neither pass the check nor ask
// for anything, because it may come from an unverified server.
func (r Result) withBadCert(err error) Result {
	failure := Result{Reason: explainTLS(err), BadCert: r.OK, HasPage: r.HasPage, Sample: r.Sample}
	if !r.OK {
		failure.Reason += "; also: " + r.Reason
	}
	return failure
}
