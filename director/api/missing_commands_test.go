package api

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// A shadow lacks these commands, and plan and doctor ask it nevertheless.
func TestMissingCommandsAreNotFound(t *testing.T) {
	mux := http.NewServeMux()
	Commands{}.Register(mux)
	for _, path := range []string{"/v1/facts", "/v1/doctor", "/v1/client", "/v1/clients", "/v1/serving"} {
		answer := httptest.NewRecorder()
		mux.ServeHTTP(answer, httptest.NewRequest(http.MethodPost, path, strings.NewReader("{}")))
		if answer.Code != http.StatusNotFound {
			t.Errorf("%s: status %d, want %d", path, answer.Code, http.StatusNotFound)
		}
	}
}
