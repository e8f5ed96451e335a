namespace Hyperspace.Actors.Cluster.Transport;

/// <summary>
/// Marks a record outside Hyperspace.Contracts that is sent between the processes of a peer, and adds it to <see cref="KnownTypes"/>. Such a record may change
/// in any version, because all processes of a cluster run the same build.
/// </summary>
internal interface IInternalMessage;
