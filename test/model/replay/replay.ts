import { assert, present, unreachable } from '../../../src/base/assert.ts';
import { nodeNames } from '../../../src/base/node-names.ts';
import type { ActorView } from '../../../src/model/actors/actor.ts';
import type { SystemState } from '../../../src/model/actors/state-hash.ts';
import type { ActorAction } from '../../../src/model/actors/transitions.ts';
import { type Path, statesAlong } from '../../../src/model/path.ts';
import { equalPlain } from '../../../src/model/plain-hash.ts';
import { type DiskContent, emptyDisk } from '../../../src/model/raft/disk.ts';
import { inputsOf, type RaftInput, transferRequestId } from '../../../src/model/raft/inputs.ts';
import type { RaftLocal } from '../../../src/model/raft/local-state.ts';
import { timerNames } from '../../../src/model/raft/node-stepper.ts';
import { configsOf, decodeChoice, transfereesOf } from '../../../src/model/raft/raft-actor.ts';
import type { RaftModel } from '../../../src/model/raft/raft-model.ts';
import { initialClusterOf, type Protocol, type RaftScope } from '../../../src/model/raft/scope.ts';
import type { Message } from '../../../src/raft/protocol/messages.ts';
import { RequestNames } from './request-names.ts';
import { ScriptedNode } from './scripted-node.ts';

/**
 * Replays a path on the library's own driver, one per node incarnation, with the same messages,
 * timeouts, syncs and crashes; an assertion fails if any node differs from the model. So the
 * model's findings are not modeling artifacts: it handles held effects, the disk and crashes
 * exactly as the driver does.
 */
export async function replayOnDrivers(
  model: RaftModel,
  scope: RaftScope,
  protocol: Protocol,
  path: Path<SystemState, ActorAction>,
): Promise<void> {
  const cluster = new ScriptedCluster(scope, protocol);
  await cluster.settled();
  const states = statesAlong(path);
  cluster.compare(viewOf(model, states[0]), 'the initial state');
  for (const [at, { action, state }] of path.steps.entries()) {
    cluster.perform(model, viewOf(model, states[at]), action);
    await cluster.settled();
    cluster.compare(viewOf(model, state), `step ${at + 1}, ${model.describeAction(action)}`);
  }
}

function viewOf(model: RaftModel, state: SystemState | undefined): readonly ActorView<RaftLocal>[] {
  return model.view(present(state, 'a path has a state before and after each step')).nodes;
}

class ScriptedCluster {
  readonly #scope: RaftScope;
  readonly #protocol: Protocol;
  readonly #names: readonly string[];
  readonly #requests: RequestNames;
  readonly #nodes: ScriptedNode[] = [];
  readonly #boots: number[];
  readonly #network: { readonly from: number; readonly to: number; readonly message: Message }[] = [];

  constructor(scope: RaftScope, protocol: Protocol) {
    this.#scope = scope;
    this.#protocol = protocol;
    this.#names = nodeNames(scope.nodes);
    this.#requests = new RequestNames(this.#names);
    this.#boots = this.#names.map(() => 0);
    const disks = initialClusterOf(scope)?.disks;
    for (const id of this.#names.keys()) {
      this.#boot(id, disks?.[id] ?? emptyDisk);
    }
  }

  perform(model: RaftModel, before: readonly ActorView<RaftLocal>[], action: ActorAction): void {
    switch (action.kind) {
      case 'deliver': {
        const { from, to, message } = this.#onNetwork(model, action.envelope, false);
        this.#node(to).receive(present(this.#names[from], 'the sender is a node'), message);
        this.#flushDisk(to);
        return;
      }
      case 'drop':
        this.#onNetwork(model, action.envelope, true);
        return;
      case 'timeout':
        this.#node(action.node).timeout(present(timerNames[action.index], 'the timer is known'));
        this.#flushDisk(action.node);
        return;
      case 'input':
        this.#input(action.node, present(inputsOf(this.#scope)[action.index], 'the input is known').input);
        this.#flushDisk(action.node);
        return;
      case 'choice':
        this.#choose(action.node, localOf(before, action.node), action.index);
        return;
      case 'crash':
        this.#crash(action.node, localOf(before, action.node), action.index);
        return;
      case 'recover':
        this.#boot(action.node, localOf(before, action.node).disk);
        return;
      default:
        unreachable(action);
    }
  }

  async settled(): Promise<void> {
    for (const node of this.#nodes) {
      await node.settled();
    }
  }

  compare(expected: readonly ActorView<RaftLocal>[], when: string): void {
    for (const { id, up, local } of expected) {
      const node = this.#node(id);
      const name = this.#names[id];
      assert(equalPlain(node.disk.content, local.disk), () => `the disk of ${name} is as the model has it: ${when}`);
      if (!up) {
        continue;
      }
      assert(node.failed === local.failure, () => `${name} fails as in the model: ${when}`);
      if (node.failed !== null) {
        continue;
      }
      const state = this.#requests.inState(id, node.state);
      assert(equalPlain(state, local.state), () => `${name} is as the model has it: ${when}`);
      assert(equalPlain(node.messages, local.delivered), () => `${name} delivers as the model has it: ${when}`);
    }
  }

  /**
   * Returns the message that a driver sent, and removes it unless the network duplicates messages.
   */
  #onNetwork(model: RaftModel, id: number, lost: boolean): { from: number; to: number; message: Message } {
    const envelope = model.envelope(id);
    const found = this.#network.findIndex((sent) => equalPlain(this.#requests.inMessage(sent), envelope));
    const sent = present(this.#network[found], 'the drivers have sent the message too');
    if (lost || this.#scope.network !== 'unordered-duplicating') {
      this.#network.splice(found, 1);
    }
    return sent;
  }

  #input(id: number, input: RaftInput): void {
    if (input.kind === 'snapshot') {
      this.#node(id).takeSnapshot();
      return;
    }
    this.#requests.add(id, this.#boots[id] ?? 0, input.requestId);
    if (input.kind === 'read') {
      this.#node(id).read();
    } else {
      this.#node(id).request(input.request);
    }
  }

  #choose(id: number, local: RaftLocal, choice: number): void {
    const node = this.#node(id);
    const done = decodeChoice(local, choice);
    switch (done.kind) {
      case 'sync':
        node.sync(done.count);
        return;
      case 'store':
        node.storeSnapshot(present(local.snapshotWrites[0], 'there is a snapshot to store').snapshot.index);
        return;
      case 'transfer': {
        const to = present(transfereesOf(this.#scope, id, local)[done.transferee], 'the transferee exists');
        this.#requests.add(id, this.#boots[id] ?? 0, transferRequestId);
        node.request({ type: 'transfer-leadership', to });
        this.#flushDisk(id);
        return;
      }
    }
  }

  /** A crash of the disk, with the choices that RaftActor has. */
  #crash(id: number, { snapshotWrites }: RaftLocal, index: number): void {
    const [first] = snapshotWrites;
    const outcomes = first === undefined ? 1 : 2;
    const keepsSnapshot = index % outcomes === 1;
    this.#node(id).crash(Math.floor(index / outcomes), keepsSnapshot ? (first?.snapshot.index ?? null) : null);
  }

  /** Syncs every write immediately if the scope has no lost writes. */
  #flushDisk(id: number): void {
    const node = this.#node(id);
    while (!this.#scope.lostWrites && node.failed === null) {
      const [index] = node.disk.unstored;
      if (node.disk.unsynced > 0) {
        node.sync(node.disk.unsynced);
      } else if (index !== undefined) {
        node.storeSnapshot(index);
      } else {
        return;
      }
    }
  }

  #boot(id: number, disk: DiskContent): void {
    const boot = (this.#boots[id] ?? 0) + 1;
    this.#boots[id] = boot;
    this.#requests.forget(id);
    const config = configsOf(this.#scope)[id]!;
    this.#nodes[id] = new ScriptedNode(config, boot, disk, this.#protocol, (to, sent) => {
      // The model restores a snapshot at once, whereas a driver reports a lag until it has.
      const message = sent.kind === 'append-accepted' ? { ...sent, applyLag: null } : sent;
      this.#network.push({ from: id, to: this.#names.indexOf(to), message });
    });
  }

  #node(id: number): ScriptedNode {
    return present(this.#nodes[id], 'the node is in the scope');
  }
}

function localOf(nodes: readonly ActorView<RaftLocal>[], id: number): RaftLocal {
  return present(nodes[id], 'the node is in the scope').local;
}
