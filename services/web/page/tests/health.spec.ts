import { expect, test } from '@playwright/test';
import { duty, foldEvents, health, Recoveries, type ClusterState, type Node } from '../src/health';

const node = (name: string, more: Partial<Node> = {}): Node => ({ name, role: name.split('-')[0]!, state: 'up', ready: true, behind: 0, ...more });

function cluster(...changed: Node[]): ClusterState {
  const names = ['sequencer-1', 'sequencer-2', 'engine-1', 'engine-2', 'logger-1', 'logger-2', 'logger-3', 'gateway-1'];
  const nodes = names.map((name) => changed.find((node) => node.name === name) ?? node(name));
  return { epoch: 1, leader: 'sequencer-1', hot_engine: 'engine-1', engines: { agreed_position: 7, differ: null }, nodes };
}

const sentence = (state: ClusterState, recoveries = new Recoveries()) => health(state, recoveries).text;

test('one sentence tells whether trading goes on, and what is wrong', () => {
  const silent = (name: string) => node(name, { state: 'silent', ready: false });
  expect(sentence(cluster())).toBe('Trading continues, and all 8 nodes work.');
  expect(sentence(cluster(silent('engine-2')))).toBe('Trading continues; engine-2 is missing.');
  expect(sentence(cluster(silent('engine-2'), silent('logger-3')))).toBe('Trading continues; engine-2 and logger-3 are missing.');
  expect(sentence(cluster(silent('engine-1')))).toBe('Trading waits until another engine is hot.');
  expect(sentence(cluster(silent('sequencer-1')))).toBe('Trading waits until another sequencer leads.');
  expect(sentence(cluster(silent('logger-1'), silent('logger-2')))).toBe('Trading waits: only 1 of 3 loggers write.');
  expect(sentence(cluster(silent('gateway-1')))).toBe('Trading waits: no gateway takes orders.');
  expect(sentence(cluster(node('logger-2', { ready: false, problems: ['the disk is full'] })))).toBe('Trading continues; logger-2: the disk is full.');
});

test('the sentence names the instruments that do not trade', () => {
  const during = (...phases: string[]) => health(cluster(), new Recoveries(), new Map(phases.map((phase, at) => [`S${at}`, phase]))).text;
  expect(during('continuous')).toBe('Trading continues, and all 8 nodes work.');
  expect(during('halted', 'continuous', 'openingAuction', 'halted')).toBe('S2 is in an auction; S0 and S3 are halted; all 8 nodes work.');
  expect(during('closed', 'closed', 'closed', 'closed')).toBe('4 instruments are closed; all 8 nodes work.');
});

test('a node that recovers shows its progress and the time that is left', () => {
  const recoveries = new Recoveries();
  const at = (behind: number) => node('engine-2', { ready: false, behind });
  recoveries.update(0, [at(10_000)]);
  expect(sentence(cluster(at(10_000)), recoveries)).toBe('Trading continues; engine-2 catches up (0 %).');
  recoveries.update(500, [at(9_000)]);
  recoveries.update(1_000, [at(8_000)]);
  expect(sentence(cluster(at(8_000)), recoveries)).toBe('Trading continues; engine-2 catches up (20 %, about 4 s left).');
  expect(duty(at(8_000), cluster(), recoveries.of('engine-2'))).toBe('catches up 20 %');
  // The speed is that of the last seconds.
  for (let second = 2; second < 20; second += 1) recoveries.update(1_000 * second, [at(8_000 - 100 * second)]);
  expect(recoveries.of('engine-2')).toMatchObject({ secondsLeft: 61 });
  recoveries.update(20_000, [node('engine-2')]);
  expect(recoveries.of('engine-2')).toBeUndefined();
});

test('repeated events become one line, and the newest line comes first', () => {
  const hot = (id: number, engine: number) => ({
    id,
    time: id * 1_000,
    event: 'hot_engine_named',
    node: `engine-${engine}`,
    why: 'the one before fell silent',
    words: `engine-${engine} is the hot engine, in term ${id}`,
  });
  const silent = (id: number, name: string) => ({ id, time: id * 1_000, event: 'silent', node: name, words: `${name} is silent at ${id}` });
  const lines = foldEvents([hot(1, 1), silent(2, 'web-1'), hot(3, 2), silent(4, 'logger-1'), hot(5, 1), silent(6, 'web-1')]);
  expect(lines.map(({ event, count, since }) => [event.words, count, since])).toEqual([
    ['web-1 is silent at 6', 2, 2_000],
    ['engine-1 is the hot engine, in term 5', 3, 1_000],
    ['logger-1 is silent at 4', 1, 4_000],
  ]);
});
