using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Runtime.Common;

/// <summary>
/// Makes a unary call to another peer, like <see cref="RpcUnary.CallUnaryAsync"/>. Unlike that method, this delegate also works in a process that has no direct
/// connections to other peers.
/// </summary>
/// <exception cref="RpcException">The call failed.</exception>
internal delegate Task<ReadOnlyMemory<byte>> UnaryCall(PeerId peer, string method, ReadOnlyMemory<byte> payload, TimeSpan deadline);
