using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Common;

/// <summary>Calls another peer for one answer, as <see cref="RpcUnary.CallUnaryAsync"/> does: also in a process that has no connections of its own.</summary>
/// <exception cref="RpcException">The call failed.</exception>
internal delegate Task<ReadOnlyMemory<byte>> UnaryCall(PeerId peer, string method, ReadOnlyMemory<byte> payload, TimeSpan deadline);
