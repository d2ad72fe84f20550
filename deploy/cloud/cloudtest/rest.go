package cloudtest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
)

// rest handles requests to the API of DigitalOcean (version 2) or Hetzner Cloud
// (version 1).
func (c *Cloud) rest(w http.ResponseWriter, r *http.Request, body []byte, f Fault) {
	if got := r.Header.Get("Authorization"); got != "Bearer "+Token {
		c.refuse("authorization %q", got)
		c.fail(w, failure{401, "unauthorized", "Unable to authenticate you"})
		return
	}
	paths := map[Kind][2]string{
		DigitalOcean: {"/v2/reserved_ips/" + c.address, "/v2/reserved_ips/" + c.address + "/actions"},
		Hetzner:      {"/v1/floating_ips/" + c.address, "/v1/floating_ips/" + c.address + "/actions/assign"},
	}[c.kind]
	w.Header().Set("Content-Type", "application/json")
	switch r.Method + " " + r.URL.Path {
	case "GET " + paths[0]:
		c.describe(w)
		c.question()
	case "POST " + paths[1]:
		to, ok := c.wish(r, body)
		if !ok {
			c.fail(w, failure{422, "invalid_input", "The request is not valid"})
			return
		}
		if !c.move(w, to, f) {
			return
		}
		w.WriteHeader(http.StatusCreated)
		if c.kind == Hetzner {
			fmt.Fprint(w, "{\n  \"action\": {\n    \"id\": 13,\n    \"command\": \"assign_floating_ip\",\n    \"status\": \"running\",\n    \"progress\": 0,\n    \"error\": null\n  }\n}\n")
			return
		}
		fmt.Fprint(w, `{"action":{"id":72531856,"status":"in-progress","type":"assign_ip","completed_at":null,"resource_type":"reserved_ip"}}`)
	default:
		c.refuse("%s %s", r.Method, r.URL)
		c.fail(w, failure{404, "not_found", "The resource you were accessing could not be found."})
	}
}

func (c *Cloud) describe(w http.ResponseWriter) {
	if c.kind == Hetzner {
		fmt.Fprintf(w, "{\n  \"floating_ip\": {\n    \"id\": %s,\n    \"ip\": %q,\n    \"type\": \"ipv4\",\n    \"server\": %s,\n    \"home_location\": {\n      \"id\": 1,\n      \"name\": \"fsn1\"\n    },\n    \"blocked\": false,\n    \"labels\": {\n      \"server\": \"42\"\n    }\n  }\n}\n", c.address, c.public, cmp.Or(c.holder, "null"))
		return
	}
	droplet := "null"
	if c.holder != "" {
		// A droplet is locked during its own actions, such as a reboot. That says nothing about the address.
		droplet = fmt.Sprintf(`{"id":%s,"name":"lb","memory":1024,"locked":true,"region":{"slug":"fra1"}}`, c.holder)
	}
	fmt.Fprintf(w, `{"reserved_ip":{"ip":%q,"region":{"name":"Frankfurt 1","slug":"fra1"},"droplet":%s,"locked":%t}}`, c.public, droplet, c.late > 0)
}

// wish returns the machine to which a request assigns the address.
func (c *Cloud) wish(r *http.Request, text []byte) (machine string, ok bool) {
	var body struct {
		Type    string      `json:"type"`
		Droplet json.Number `json:"droplet_id"`
		Server  json.Number `json:"server"`
	}
	err := json.Unmarshal(text, &body)
	machine = body.Server.String()
	if c.kind == DigitalOcean {
		machine = body.Droplet.String()
	}
	ok = err == nil && r.Header.Get("Content-Type") == "application/json" &&
		(c.kind != DigitalOcean || body.Type == "assign") && slices.Contains(c.machines, machine)
	if !ok {
		c.refuse("move: %s, Content-Type %q", text, r.Header.Get("Content-Type"))
	}
	return machine, ok
}
