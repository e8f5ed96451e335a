namespace Hyperspace.Actors.Network.Circles;

/// <summary>Limits on the repositories of circles and on known checkouts.</summary>
internal static class RepositoryLimits
{
    /// <summary>The maximum number of repositories that one member can add to or remove from a circle. Further changes are refused.</summary>
    public const int MaxEntriesPerMember = 512;

    /// <summary>The maximum number of remotes of local checkouts that the peer remembers. The oldest is forgotten first.</summary>
    public const int MaxCheckouts = 512;

    /// <summary>The maximum length of a repository's address, in characters.</summary>
    public const int MaxAddressLength = 200;
}
