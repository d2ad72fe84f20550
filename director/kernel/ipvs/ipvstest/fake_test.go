package ipvstest_test

import (
	"testing"

	"github.com/ipvsd/ipvsd/director/kernel/ipvs/ipvstest"
	"github.com/ipvsd/ipvsd/director/table"
)

func TestContract(t *testing.T) {
	ipvstest.Contract(t, func(*testing.T) table.Kernel { return ipvstest.New() })
}

func TestContractWithoutTwos(t *testing.T) {
	ipvstest.Contract(t, func(*testing.T) table.Kernel {
		k := ipvstest.New()
		k.Unload("twos")
		return k
	})
}
