namespace Hyperspace.Actors.Runtime.Configuration;

/// <summary>The one version of a peer's stored data. It applies to the data directory, to its backups and to a cluster's database.</summary>
public static class DataVersion
{
    /// <summary>The version that this build reads and writes. Increase it when an earlier build would misread the data.</summary>
    public const int Current = 3;

    /// <summary>Returns the reason why data of a version cannot be used, with the remedy, or null for the current version.</summary>
    public static string? Validate(int version, string location) =>
        version switch
        {
            Current => null,
            > Current => $"{location} has data of a newer version of Hyperspace (format {version}; this version reads {Current}). "
                + "No data was changed. Upgrade this installation.",
            _ => $"{location} has data of an earlier development version of Hyperspace, which this version cannot read. "
                + "No data was changed. Use the version that wrote the data, or start a new peer with another --data.",
        };
}
