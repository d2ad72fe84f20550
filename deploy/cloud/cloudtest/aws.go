package cloudtest

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// ec2 handles requests to EC2's query API, version 2016-11-15.
func (c *Cloud) ec2(w http.ResponseWriter, r *http.Request, body []byte, q url.Values, f Fault) {
	if why := wrongSignature(r, body); why != "" {
		c.refuse("signature: %s", why)
		c.fail(w, failure{401, "AuthFailure", "AWS was not able to validate the provided access credentials"})
		return
	}
	switch r.Method + " " + q.Get("Version") + " " + q.Get("Action") {
	case "POST 2016-11-15 DescribeAddresses":
		if q.Get("AllocationId.1") != c.address {
			c.fail(w, failure{400, "InvalidAllocationID.NotFound", "The allocation ID does not exist"})
			return
		}
		held := ""
		if c.holder != "" {
			held = fmt.Sprintf("<associationId>eipassoc-0a</associationId><networkInterfaceId>%s</networkInterfaceId>"+
				"<networkInterfaceOwnerId>123456789012</networkInterfaceOwnerId><privateIpAddress>%s</privateIpAddress>",
				c.holder, cmp.Or(c.private, c.privateAddresses(c.holder)[0]))
		}
		fmt.Fprintf(w, "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<DescribeAddressesResponse xmlns=\"http://ec2.amazonaws.com/doc/2016-11-15/\">\n"+
			"    <requestId>f7de5e98-491a-4c19-a92d-908d6EXAMPLE</requestId>\n    <addressesSet>\n        <item>\n"+
			"            <publicIp>%s</publicIp>\n            <allocationId>%s</allocationId>\n            <domain>vpc</domain>\n            %s\n"+
			"        </item>\n    </addressesSet>\n</DescribeAddressesResponse>", c.public, c.address, held)
		c.question()
	case "POST 2016-11-15 AssociateAddress":
		to := q.Get("NetworkInterfaceId")
		if q.Get("AllocationId") != c.address || !slices.Contains(c.machines, to) {
			c.fail(w, failure{400, "InvalidNetworkInterfaceID.NotFound", "The networkInterface ID does not exist"})
			return
		}
		if c.holder != "" && c.holder != to && q.Get("AllowReassociation") != "true" {
			c.fail(w, failure{400, "Resource.AlreadyAssociated", "The address is already associated"})
			return
		}
		own := c.privateAddresses(to)
		private := cmp.Or(q.Get("PrivateIpAddress"), own[0])
		if !slices.Contains(own, private) {
			c.fail(w, failure{400, "InvalidParameterValue", "The private address is not assigned to the interface"})
			return
		}
		if c.private = private; private == own[0] {
			c.displaced = append(c.displaced, to)
		}
		if !c.move(w, to, f) {
			return
		}
		fmt.Fprint(w, "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<AssociateAddressResponse xmlns=\"http://ec2.amazonaws.com/doc/2016-11-15/\">\n"+
			"    <requestId>59dbff89-35bd-4eac-99ed-be587EXAMPLE</requestId>\n    <return>true</return>\n    <associationId>eipassoc-0b</associationId>\n</AssociateAddressResponse>")
	default:
		c.refuse("%s %s %s", r.Method, r.URL, body)
		c.fail(w, failure{400, "InvalidAction", "The action is not valid for this web service"})
	}
}

// privateAddresses returns the primary and the secondary address of a machine: 10.0.1.11 and 10.0.1.111 for the first.
func (c *Cloud) privateAddresses(machine string) []string {
	i := slices.Index(c.machines, machine)
	return []string{fmt.Sprintf("10.0.1.%d", 11+i), fmt.Sprintf("10.0.1.%d", 111+i)}
}

// PublicAddress returns the public address of a machine's primary private address on AWS, or "". A machine
// has its own until the Elastic IP takes that place.
func (c *Cloud) PublicAddress(machine string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.holder == machine && c.private == c.privateAddresses(machine)[0]:
		return c.public
	case slices.Contains(c.displaced, machine):
		return ""
	}
	return fmt.Sprintf("198.51.100.%d", 11+slices.Index(c.machines, machine))
}

var authorization = regexp.MustCompile(`^AWS4-HMAC-SHA256 Credential=(.*), *SignedHeaders=(.*), *Signature=(.*)$`)

// wrongSignature returns what is wrong with a request's signature (AWS
// Signature Version 4), or "".
func wrongSignature(r *http.Request, body []byte) string {
	auth := authorization.FindStringSubmatch(r.Header.Get("Authorization"))
	date := r.Header.Get("X-Amz-Date")
	day, _, _ := strings.Cut(date, "T")
	scope := day + "/" + Region + "/ec2/aws4_request"
	if auth == nil || auth[1] != Key+"/"+scope {
		return fmt.Sprintf("credential %q", auth)
	}
	signed := strings.Split(auth[2], ";")
	want := []string{"host", "x-amz-date"}
	if token := r.Header.Get("X-Amz-Security-Token"); token != "" {
		if token != Session {
			return "security token " + token
		}
		want = append(want, "x-amz-security-token")
	}
	for _, h := range want {
		if !slices.Contains(signed, h) {
			return h + " isn't signed"
		}
	}
	// If the port is not the scheme's default, curl signs the host without it
	// (curl issue 9550). The real EC2 uses the default port.
	hosts := []string{r.Host}
	if h, _, err := net.SplitHostPort(r.Host); err == nil {
		hosts = append(hosts, h)
	}
	for _, host := range hosts {
		if sign(r, body, signed, host, date, scope) == auth[3] {
			return ""
		}
	}
	return "it doesn't match"
}

// sign returns the correct signature for a request.
func sign(r *http.Request, body []byte, signed []string, host, date, scope string) string {
	var canonical strings.Builder
	fmt.Fprintf(&canonical, "%s\n%s\n%s\n", r.Method, r.URL.EscapedPath(), r.URL.RawQuery)
	for _, h := range signed {
		value := r.Header.Get(h)
		if h == "host" {
			value = host
		}
		fmt.Fprintf(&canonical, "%s:%s\n", h, strings.TrimSpace(value))
	}
	fmt.Fprintf(&canonical, "\n%s\n%x", strings.Join(signed, ";"), sha256.Sum256(body))
	text := fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", date, scope, sha256.Sum256([]byte(canonical.String())))
	key := []byte("AWS4" + Secret)
	for p := range strings.SplitSeq(scope, "/") {
		key = mac(key, p)
	}
	return hex.EncodeToString(mac(key, text))
}

func mac(key []byte, text string) []byte {
	h := hmac.New(sha256.New, key)
	h.Write([]byte(text))
	return h.Sum(nil)
}
