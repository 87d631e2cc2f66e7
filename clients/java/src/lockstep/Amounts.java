package lockstep;

import java.math.BigDecimal;
import java.math.BigInteger;

/** Converts the API's decimal strings, without rounding. */
public final class Amounts {
    private Amounts() {}

    /** Unlike {@link BigDecimal#toString}, this never writes an exponent, which the API rejects. */
    public static String format(BigDecimal amount) {
        return amount.toPlainString();
    }

    /** Writes a number of smallest units: 1999 with 2 decimals is "19.99". */
    public static String format(BigInteger units, int decimals) {
        return format(new BigDecimal(units, decimals));
    }

    /** Returns the number of smallest units. Throws an {@link ArithmeticException} if the amount has more decimals. */
    public static BigInteger parse(String amount, int decimals) {
        return new BigDecimal(amount).movePointRight(decimals).toBigIntegerExact();
    }
}
