package ldirectord

import "testing"

func TestWordsDoNotRefuseAFile(t *testing.T) {
	var p parsed
	p.remark(1, "an older ldirectord rejects this line")
	p.refuse(2, "this line is wrong")
	if len(p.rejected) != 1 || p.rejected[0].Line != 2 {
		t.Errorf("refused: %v, want only line 2", p.rejected)
	}
}
