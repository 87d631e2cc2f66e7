COPY (
    SELECT log_event, what, trade, time AT TIME ZONE 'UTC' AS time, symbol, price, quantity,
        coalesce(exact ->> 'value', value::VARCHAR) AS value, currency,
        buyer_participant, buyer_account, buyer_order, buyer_fee, seller_participant, seller_account, seller_order, seller_fee
    FROM trade_rows
    WHERE day = getvariable('day')
) TO 'trades.csv' (HEADER);
