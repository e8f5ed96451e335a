using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Matrix;

/// <summary>Sends messages to the matrix actor of a <see cref="TestPeer"/>.</summary>
internal static class CapabilityExtensions
{
    public static void TellMatrix(this TestPeer peer, object message) => peer.Get<ActorRegistry>().Get<ActorKeys.Matrix>().Tell(message);

    public static Task<T> AskMatrixAsync<T>(this TestPeer peer, object message) => peer.AskAsync<ActorKeys.Matrix, T>(message);

    public static async Task<IReadOnlyList<MatrixHit>> SearchAsync(this TestPeer peer, string query) =>
        (await peer.AskMatrixAsync<MatrixHits>(new MatrixCommands.Search(query, [], 10))).Hits;
}
