// A module of its own, so that ipvsd doesn't depend on what only builds its image.
module github.com/ipvsd/ipvsd/deploy/container/oci

go 1.27.5

require (
	github.com/google/go-containerregistry v0.22.1 // layers, manifests and the OCI layout without a daemon
	golang.org/x/crypto/x509roots/fallback v0.0.0-20261222204925-9fdfd382df7f // Mozilla's CA certificates, the same on every build machine
)

require (
	github.com/klauspost/compress v1.21.1 // indirect
	github.com/opencontainers/go-digest v1.0.0 // indirect
	github.com/opencontainers/image-spec v1.1.1 // indirect
	golang.org/x/sync v0.25.0 // indirect
)
