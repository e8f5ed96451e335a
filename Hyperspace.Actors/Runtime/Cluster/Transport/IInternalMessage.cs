namespace Hyperspace.Actors.Runtime.Cluster.Transport;

/// <summary>
/// Marks a record as a message that can be sent between the processes of a peer. Marked records are automatically included in <see cref="KnownTypes"/>. Records
/// in Hyperspace.Contracts do not need this marker. A marked record may change in any version, because all processes of a cluster run the same build.
/// </summary>
internal interface IInternalMessage;
