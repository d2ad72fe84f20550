package main

import (
	"bytes"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

func TestLogThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		journal, pipe := io.Pipe()
		dropped := 0
		w := &logWriter{to: pipe, dropped: func(lines int) { dropped += lines }}
		const lines = 3 * maxUnwrittenLog / 1024
		began := time.Now()
		for range lines {
			_, _ = w.Write(append(bytes.Repeat([]byte("x"), 1023), '\n'))
		}
		if took := time.Since(began); took > 0 {
			t.Errorf("the writer waited %v", took)
		}
		go func() { w.close(); pipe.Close() }()
		got, _ := io.ReadAll(journal)
		if written := bytes.Count(got, []byte("\n")); written < maxUnwrittenLog/1024 || dropped == 0 || written+dropped != lines {
			t.Errorf("of %d lines, %d are written and %d reported as dropped", lines, written, dropped)
		}
	})
}
