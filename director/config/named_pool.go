package config

import (
	"maps"
	"slices"
)

// fillFromPools gives each [[virtual]] with the key pool the real servers of that [[pool]].
// They keep their place in the file, so messages about them name the pool's lines.
func fillFromPools(r *diagnostics, raw *rawFile) {
	pools := readPools(r, raw.Pools)
	used := map[*rawPool]bool{}
	complete := len(pools) == len(raw.Pools) && !r.isInvalid(raw, "pool") // no pool is missing because of an error
	for i := range raw.Virtuals {
		v := &raw.Virtuals[i]
		for j := range v.Reals {
			real := &v.Reals[j]
			if name := valueOr(real.Address, ""); pools[name] != nil && !isAddress(name) {
				r.errorf(real.lineOf("address"), "real: %q is the name of a [[pool]]; write pool = %[1]q instead", name)
				r.invalid[keyPlace{real.position, "address"}], used[pools[name]] = true, true
			}
		}
		if !v.has("pool") {
			continue
		}
		pool := pools[valueOr(v.Pool, "")]
		used[pool] = true
		switch {
		case v.has("real"):
			r.keyErrorf(v, "pool", "this virtual service also has real servers of its own, in %s; "+
				"move them to the pool, or remove this line", r.at(v.lineOf("real")))
		case pool != nil:
			v.Reals = pool.Reals
		case v.Pool == nil || !complete:
		case isAddress(*v.Pool):
			r.keyErrorf(v, "pool", "%q is an address, not the name of a [[pool]]; write real = [%[1]q] instead", *v.Pool)
		case len(pools) == 0:
			r.keyErrorf(v, "pool", "the configuration has no [[pool]]; write one with name = %q and real = [\"192.0.2.11\"]", *v.Pool)
		default:
			r.keyErrorf(v, "pool", "no [[pool]] has the name %q; %s", *v.Pool, didYouMean(*v.Pool, slices.Sorted(maps.Keys(pools))))
		}
		if pool == nil || r.isInvalid(pool, "real") {
			r.invalid[keyPlace{v.position, "real"}] = true // so that they are not also reported as missing
		}
	}
	for name, pool := range pools {
		if used[pool] || used[nil] { // a misspelled name may mean this one
			continue
		}
		r.warnf(pool.line, "no virtual service uses this pool, so it has no effect; write pool = %q in a [[virtual]]", name)
		for i := range pool.Reals {
			(&realReader{diagnostics: r}).address(&pool.Reals[i], pool.Reals[i].Address)
		}
	}
}

// readPools returns the [[pool]] tables that have a valid name.
func readPools(r *diagnostics, list []rawPool) map[string]*rawPool {
	pools := map[string]*rawPool{}
	for i := range list {
		pool := &list[i]
		switch other := pools[pool.Name]; {
		case r.isInvalid(pool, "name"):
		case pool.Name == "":
			r.keyErrorf(pool, "name", "missing; write name = \"web\" here, and pool = \"web\" in each [[virtual]] that uses the pool")
		case other != nil:
			r.keyErrorf(pool, "name", "%q is already the name of the pool in %s; give each its own", pool.Name, r.at(other.lineOf("name")))
		default:
			pools[pool.Name] = pool
		}
		if !pool.has("real") {
			r.keyErrorf(pool, "real", "missing; write the real servers, such as real = [\"192.0.2.11\", \"192.0.2.12\"]")
		}
	}
	return pools
}

// realTables returns the value of the key real as a list of tables: "192.0.2.11" stands for
// { address = "192.0.2.11" }.
func realTables(v any, at *position) []any {
	list := slices.Clone(tablesOf(v))
	if text, ok := v.(string); ok {
		list = []any{text}
	}
	for i, element := range list {
		if text, ok := element.(string); ok && at != nil {
			list[i] = map[string]any{"address": text}
			at.item(i).child("address", at.item(i).line)
		}
	}
	return list
}
