// Candles and volume, with the user's own orders and fills.

import {
  CandlestickSeries,
  ColorType,
  createChart,
  createSeriesMarkers,
  HistogramSeries,
  LineStyle,
  type IChartApi,
  type IPriceLine,
  type SeriesMarker,
  type UTCTimestamp,
} from 'lightweight-charts';
import type { Candle, Fill, Instrument, Order, Side } from './api';
import { request } from './api';
import { isTrailing, waitingStopLoss } from './conditions';
import { choices, find, make, oncePerFrame } from './dom';
import { digits, price, quantity } from './format';
import type { Message, Stream } from './stream';

const RESOLUTIONS = ['1s', '1m', '5m', '15m', '1h', '4h', '1d'];
/** Candles of these lengths begin with a day in UTC. Others are shown in local time. */
const OF_DAYS = ['1d'];
/** The most prices of own orders that are drawn: those of the newest orders. */
const MAX_LINES = 20;

interface CandleUpdate extends Message {
  candles: Candle[];
}

const colour = (name: string) => getComputedStyle(document.documentElement).getPropertyValue(name).trim();

export class Chart {
  private readonly chart: IChartApi;
  private readonly candles;
  private readonly volumes;
  private readonly markers;
  private resolution = '1s';
  private instrument?: Instrument;
  private bars: Candle[] = [];
  private pointed?: UTCTimestamp;
  private orders: Order[] = [];
  private fills: Fill[] = [];
  private lines: IPriceLine[] = [];
  /** What the user has bought and sold, by the beginning of the candle. */
  private own = new Map<number, Record<Side, number>>();
  private unsubscribe = () => {};
  private readonly drawOwn = oncePerFrame(() => this.renderOwn());

  constructor(private readonly stream: Stream) {
    this.chart = createChart(find('#candles'), {
      autoSize: true,
      timeScale: { timeVisible: true, secondsVisible: true, borderVisible: false, rightOffset: 4, barSpacing: 9 },
      rightPriceScale: { borderVisible: false, entireTextOnly: true, scaleMargins: { top: 0.08, bottom: 0.24 } },
      handleScroll: { vertTouchDrag: false },
    });
    this.candles = this.chart.addSeries(CandlestickSeries, { borderVisible: false });
    this.volumes = this.chart.addSeries(HistogramSeries, {
      priceFormat: { type: 'volume' },
      priceScaleId: '',
      lastValueVisible: false,
      priceLineVisible: false,
    });
    this.volumes.priceScale().applyOptions({ scaleMargins: { top: 0.82, bottom: 0 } });
    this.markers = createSeriesMarkers(this.candles);
    this.chart.subscribeCrosshairMove(({ time }) => {
      this.pointed = time as UTCTimestamp | undefined;
      this.renderLegend();
    });
    this.applyColours();
    matchMedia('(prefers-color-scheme: dark)').addEventListener('change', () => {
      this.applyColours();
      void this.load();
    });
    const press = choices(find('#resolutions'), RESOLUTIONS.map((name) => [name, name] as const), (resolution) => {
      this.resolution = resolution;
      void this.load();
    });
    press(this.resolution);
  }

  show(instrument: Instrument) {
    this.instrument = instrument;
    const precision = digits(instrument);
    this.candles.applyOptions({ priceFormat: { type: 'price', precision, minMove: 10 ** -precision } });
    void this.load();
  }

  /** The user's open orders and fills, the newest first. */
  showOwn(orders: Order[], fills: Fill[]) {
    this.orders = orders;
    this.fills = fills;
    this.drawOwn();
  }

  /** Takes the colours from the style sheet. */
  private applyColours() {
    const [up, down, line] = [colour('--buy'), colour('--sell'), colour('--line')];
    this.chart.applyOptions({
      layout: {
        background: { type: ColorType.Solid, color: 'transparent' },
        textColor: colour('--quiet'),
        fontFamily: getComputedStyle(document.body).fontFamily,
        fontSize: 11,
      },
      grid: { vertLines: { visible: false }, horzLines: { color: line } },
    });
    this.candles.applyOptions({ upColor: up, downColor: down, wickUpColor: up, wickDownColor: down });
  }

  /** The time on the axis. The chart only knows UTC, so that local time is UTC to it. The same shift for all keeps them in order. */
  private axisTime(time: number) {
    const shift = OF_DAYS.includes(this.resolution) ? 0 : new Date().getTimezoneOffset() * 60_000;
    return Math.floor((time - shift) / 1_000) as UTCTimestamp;
  }

  private bar(candle: Candle) {
    const time = this.axisTime(candle.time);
    const [open, high, low, close] = [candle.open, candle.high, candle.low, candle.close].map(Number) as [number, number, number, number];
    const color = colour(close >= open ? '--buy-soft' : '--sell-soft');
    return { candle: { time, open, high, low, close }, volume: { time, value: Number(candle.volume), color } };
  }

  /** Subscribes first and then requests the past candles, so that none is missing in between. */
  private async load() {
    const { instrument, resolution } = this;
    if (!instrument) return;
    this.unsubscribe();
    let early: Candle[] | undefined = [];
    const { symbol } = instrument;
    this.unsubscribe = this.stream.subscribe<CandleUpdate>({ subscribe: 'candles', symbol, resolution }, ({ candles }) => {
      if (early) early.push(...candles);
      else this.update(candles);
    });
    const query = new URLSearchParams({ symbol, resolution });
    const result = await request<{ candles: Candle[] }>('GET', `/v1/marketdata/candles?${query}`).catch(() => undefined);
    if (this.instrument !== instrument || this.resolution !== resolution) return;
    this.bars = result?.candles ?? [];
    const bars = this.bars.map((candle) => this.bar(candle));
    this.candles.setData(bars.map((bar) => bar.candle));
    this.volumes.setData(bars.map((bar) => bar.volume));
    this.chart.timeScale().scrollToRealTime();
    const waiting = early ?? [];
    early = undefined;
    this.update(waiting);
    this.drawOwn();
  }

  private update(candles: Candle[]) {
    for (const candle of candles) {
      const last = this.bars.at(-1);
      if (last && candle.time < last.time) continue;
      if (last?.time === candle.time) this.bars.pop();
      this.bars.push(candle);
      const bar = this.bar(candle);
      this.candles.update(bar.candle);
      this.volumes.update(bar.volume);
    }
    this.renderLegend();
  }

  /** The candle under the crosshair, or the last one. */
  private renderLegend() {
    const { instrument, pointed } = this;
    const candle = (pointed && this.bars.findLast(({ time }) => this.axisTime(time) === pointed)) ?? this.bars.at(-1);
    const legend = find('#legend');
    if (!candle || !instrument) return void legend.replaceChildren();
    const kind = Number(candle.close) >= Number(candle.open) ? 'up' : 'down';
    const values = [
      ['Open', price(candle.open, instrument)],
      ['High', price(candle.high, instrument)],
      ['Low', price(candle.low, instrument)],
      ['Close', price(candle.close, instrument)],
      ['Volume', quantity(candle.volume)],
    ] as const;
    const { buy = 0, sell = 0 } = this.own.get(candle.time) ?? {};
    const own = [buy > 0 && `bought ${quantity(buy)}`, sell > 0 && `sold ${quantity(sell)}`].filter(Boolean).join(' and ');
    legend.replaceChildren(
      ...values.map(([name, value]) => make('span', {}, make('abbr', { title: name }, name.charAt(0)), ' ', make('b', { class: kind }, value))),
      own && make('span', {}, `You ${own}`),
    );
  }

  /** A line for each price at which the user has orders, and a mark for each candle in which some were filled. */
  private renderOwn() {
    const symbol = this.instrument?.symbol;
    const colours: Record<Side, string> = { buy: colour('--buy'), sell: colour('--sell') };
    const lines = new Map<string, { price: number; side: Side; kind: string; sum: number }>();
    for (const order of this.orders.filter((order) => order.symbol === symbol)) {
      const { side, price: limit, remainingQuantity } = order;
      const stopPrice = order.triggered ? null : order.stopPrice;
      const kind = stopPrice ? `${isTrailing(order) ? 'trailing' : 'stop'} ${side}` : side;
      for (const [name, at] of [[kind, stopPrice ?? limit], [side === 'buy' ? 'buy stop' : 'stop-loss sell', waitingStopLoss(order)]] as const) {
        if (!at) continue;
        const line = lines.get(`${name} ${at}`) ?? { price: Number(at), side, kind: name, sum: 0 };
        line.sum += Number(remainingQuantity);
        lines.set(`${name} ${at}`, line);
      }
    }
    for (const line of this.lines) this.candles.removePriceLine(line);
    this.lines = [...lines.values()].slice(0, MAX_LINES).map(({ price, side, kind, sum }) =>
      this.candles.createPriceLine({
        price,
        color: colours[side],
        lineWidth: 1,
        lineStyle: LineStyle.Dashed,
        axisLabelVisible: true,
        title: `${kind} ${quantity(sum)}`,
      }),
    );
    this.own = new Map();
    for (const fill of this.fills) {
      if (fill.symbol !== symbol || fill.state === 'busted') continue;
      const candle = this.bars.findLast(({ time }) => time <= fill.time);
      if (!candle) continue;
      const sums = this.own.get(candle.time) ?? { buy: 0, sell: 0 };
      sums[fill.side] += Number(fill.quantity);
      this.own.set(candle.time, sums);
    }
    const markers = [...this.own].sort(([one], [other]) => one - other).flatMap(([begin, sums]) => {
      const time = this.axisTime(begin);
      const marks: SeriesMarker<UTCTimestamp>[] = [];
      if (sums.buy > 0) marks.push({ time, color: colours.buy, position: 'belowBar', shape: 'arrowUp' });
      if (sums.sell > 0) marks.push({ time, color: colours.sell, position: 'aboveBar', shape: 'arrowDown' });
      return marks;
    });
    this.markers.setMarkers(markers);
    this.renderLegend();
  }
}
