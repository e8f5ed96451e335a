namespace Hyperspace.Actors.Cluster.Transport;

/// <summary>
/// A record that crosses between the processes of one peer, and is no part of Hyperspace.Contracts. It is one of <see cref="KnownTypes"/>, and may change with
/// any version: only processes of one build form a cluster.
/// </summary>
internal interface IInternalMessage;
