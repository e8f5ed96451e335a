namespace Hyperspace.Actors.Configuration;

/// <summary>The one version of a peer's stored data. It applies to the data directory, to its backups and to a cluster's database.</summary>
public static class DataVersion
{
    /// <summary>The version that this build reads and writes. Increase it when an earlier build would misread the data.</summary>
    public const int Current = 3;

    /// <summary>The version of commit 0b5bf91a, which is the only one that can be upgraded.</summary>
    public const int Upgradable = 2;

    /// <summary>Returns the reason why data of a version cannot be used, with the remedy, or null for the current version.</summary>
    public static string? Validate(int version, string location) =>
        version switch
        {
            Current => null,
            > Current => $"{location} has data of a newer version of Hyperspace (format {version}; this version reads {Current}). "
                + "No data was changed. Upgrade this installation.",
            Upgradable => $"{location} has data of an earlier version of Hyperspace. "
                + "Stop that version, then run 'hyperspace start' on its data directory to back up and upgrade the data.",
            _ => $"{location} has data that is too old to upgrade. "
                + "No data was changed. Start the peer once with a build of commit 0b5bf91a and retry, or start a new peer with another --data.",
        };
}
