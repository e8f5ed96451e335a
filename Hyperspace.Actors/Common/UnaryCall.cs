using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Common;

/// <summary>
/// Makes a unary call to another peer, like <see cref="RpcUnary.CallUnaryAsync"/>, but also works in a process that has no peer connections of its own.
/// </summary>
/// <exception cref="RpcException">The call failed.</exception>
internal delegate Task<ReadOnlyMemory<byte>> UnaryCall(PeerId peer, string method, ReadOnlyMemory<byte> payload, TimeSpan deadline);
