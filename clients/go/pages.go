package lockstep

import (
	"iter"
	"net/http"
)

// Cursor says where a page begins. Both fields are empty for the first page.
type Cursor struct {
	// Pass Next as `before`, or as `after` in a list that runs forward.
	Next string
	// Pass Bookmark as Lockstep-Bookmark. The web node then rejects a cursor that a restore has invalidated.
	Bookmark string
}

// Pages yields the pages of a list until one has no `next`. A page of a search can be empty although more follow.
func Pages[Page interface{ GetNext() string }](fetch func(Cursor) (Page, *http.Response, error)) iter.Seq2[Page, error] {
	return func(yield func(Page, error) bool) {
		for cursor := (Cursor{}); ; {
			page, response, err := fetch(cursor)
			if !yield(page, err) || err != nil || page.GetNext() == "" {
				return
			}
			cursor = Cursor{page.GetNext(), response.Header.Get("Lockstep-Bookmark")}
		}
	}
}
