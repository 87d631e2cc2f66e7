package lockstep

import (
	"fmt"
	"math/big"
	"regexp"
)

var plainDecimal = regexp.MustCompile(`^-?\d+(\.\d+)?$`)

// FormatAmount writes a number of smallest units as the API's decimal string: 1999 with 2 decimals is "19.99".
func FormatAmount(units *big.Int, decimals int) string {
	return new(big.Rat).SetFrac(units, scale(decimals)).FloatString(decimals)
}

// ParseAmount is the reverse of FormatAmount. It never rounds.
func ParseAmount(amount string, decimals int) (*big.Int, error) {
	if plainDecimal.MatchString(amount) {
		units, _ := new(big.Rat).SetString(amount)
		if units.Mul(units, new(big.Rat).SetInt(scale(decimals))).IsInt() {
			return units.Num(), nil
		}
	}
	return nil, fmt.Errorf("%q is not an amount with up to %d decimals", amount, decimals)
}

func scale(decimals int) *big.Int {
	return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(decimals)), nil)
}
