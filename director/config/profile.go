package config

import "slices"

// Profile selects how soon a silent director counts as dead.
type Profile string

const (
	StandardProfile Profile = "standard"
	FastProfile     Profile = "fast"
	RelaxedProfile  Profile = "relaxed"
)

func (p *Profile) read(key string, v any) string {
	return readWord(p, key, v, StandardProfile, FastProfile, RelaxedProfile)
}

// defaultProfile returns the profile of a file that names none. Where each move of the VIPs breaks connections,
// a short pause of the active director must not cause one.
func defaultProfile(virtuals []Virtual) Profile {
	onlyLocalPrograms := len(virtuals) == 0
	usesDirectorsAddress := func(v Virtual) bool { return v.SNAT.Enabled && !v.SNAT.Address.IsValid() }
	if onlyLocalPrograms || slices.ContainsFunc(virtuals, usesDirectorsAddress) {
		return RelaxedProfile
	}
	return StandardProfile
}
