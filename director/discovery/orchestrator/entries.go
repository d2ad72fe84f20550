package orchestrator

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
)

// maxValues limits the entries of an answer, the values in one entry, and the real servers of a list.
// A value with 3 bytes in the text can take a hundred in memory, so maxAnswer alone is not enough.
const maxValues = 200_000

var errTooMany = fmt.Errorf("it has more than %d values", maxValues)

// entries is an array in an answer. Its elements are decoded one by one, so an odd one spoils no other.
type entries[T any] []json.RawMessage

func (e *entries[T]) UnmarshalJSON(text []byte) error {
	d := json.NewDecoder(bytes.NewReader(text))
	switch first, err := d.Token(); {
	case err != nil || first == nil:
		return err
	case first != json.Delim('['):
		return errors.New("not an array")
	}
	*e = entries[T]{}
	for d.More() {
		if len(*e) == maxValues {
			return errTooMany
		}
		var element json.RawMessage
		if err := d.Decode(&element); err != nil {
			return err
		}
		*e = append(*e, element)
	}
	return nil
}

// check returns an error if the answer lacks the array.
func (e entries[T]) check(kind string) error {
	if e == nil {
		return fmt.Errorf("the answer has no list of %ss", kind)
	}
	return nil
}

// all returns the elements that have the expected form, and skips the others.
func (e entries[T]) all(l *list, kind string) iter.Seq[T] {
	return func(yield func(T) bool) {
		for i, text := range e {
			var v T
			err := bounded{&v}.UnmarshalJSON(text)
			if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
				err = fmt.Errorf("%s is an unexpected %s", cmp.Or(wrong.Field, "it"), wrong.Value)
			}
			if err != nil {
				l.skip(fmt.Sprintf("%s number %d", kind, i+1), "%v", err)
				l.doubtful = true
			} else if !yield(v) {
				return
			}
		}
	}
}

// bounded decodes JSON with at most maxValues values. Commas in strings count, too.
type bounded struct{ into any }

func (b bounded) UnmarshalJSON(text []byte) error {
	if bytes.Count(text, []byte(",")) >= maxValues {
		return errTooMany
	}
	return json.Unmarshal(text, b.into)
}
