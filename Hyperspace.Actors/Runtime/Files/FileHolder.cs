using Google.Protobuf;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Runtime.Files;

/// <summary>The reason that a file takes space, which selects its quota.</summary>
public enum FileSource
{
    /// <summary>This peer, a member or a trusted peer.</summary>
    Trusted,

    /// <summary>A result that this peer ordered from a stranger. It is the user's data, and only its transfer counts as a stranger's.</summary>
    StrangersResult,

    /// <summary>A stranger's request. Such files can fill only half of the strangers' quota.</summary>
    StrangersRequest,
}

/// <summary>A party that has sent or received a file, and may therefore read it and pass it on.</summary>
/// <param name="Value">The stored form.</param>
public sealed record FileHolder(string Value)
{
    internal const string PeerPrefix = "peer ";
    internal const string ScopePrefix = "scope ";
    internal const string EntityPrefix = "entity ";
    internal const string CallPrefix = "call ";

    /// <summary>The holder that records a use which no erasure ends.</summary>
    internal static FileHolder OtherUse { get; } = new(CallPrefix);

    /// <summary>Returns the holder for another peer.</summary>
    public static FileHolder Peer(string peerId) => new(PeerPrefix + peerId);

    /// <summary>Returns the holder for a local client. Every scope that could see that client's tasks can read its files.</summary>
    public static FileHolder For(ProjectScope scope) => new($"{ScopePrefix}{scope.Audience.Value} {scope.Tenant}");

    /// <summary>Returns the holder that keeps a file until an entity, such as a task, is deleted from the journal.</summary>
    internal static FileHolder Entity(string persistenceId) => new(EntityPrefix + persistenceId);

    /// <summary>Returns the holder that records a call's use of a file, for erasure.</summary>
    internal static FileHolder Call(ByteString tag) => tag.Length == PaidOutcomes.TagBytes ? new(CallPrefix + Convert.ToHexStringLower(tag.Span)) : OtherUse;

    internal bool IsIn(ProjectScope scope) =>
        Value.Split(' ', 3) is [_, var audience, var tenant] && scope.Includes(new Audience(audience)) && scope.Owns(tenant.Length > 0 ? tenant : null);
}
