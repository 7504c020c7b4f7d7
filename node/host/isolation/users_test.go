package isolation

import (
	"regexp"
	"strings"
	"testing"
)

func TestEachProjectHasAValidUserOfItsOwn(t *testing.T) {
	valid, seen := regexp.MustCompile(`^[a-z][a-z0-9_-]{0,31}$`), map[string]string{}
	long := strings.Repeat("x", 40)
	for _, name := range []string{"shop", "Shop", "shop.staging", "shop-staging", "shop_staging", "läden", "-g root", long, long + "2",
		strings.TrimPrefix(ProjectUser("Shop"), projectUserPrefix)} {
		for _, user := range []string{ProjectUser(name), AppUser(name)} {
			if !valid.MatchString(user) || !IsManaged(user) || seen[user] != "" {
				t.Errorf("%q gets the user %q, which is invalid or belongs to %q", name, user, seen[user])
			}
			seen[user] = name
		}
	}
}

func TestContainerWithFewIDs(t *testing.T) {
	if isIDMapped("0 100000 65536\n", lastID) || !isIDMapped("   0   0 4294967295\n", lastID) {
		t.Error("want the last ID on a whole machine, and not in a container with 65,536")
	}
}
