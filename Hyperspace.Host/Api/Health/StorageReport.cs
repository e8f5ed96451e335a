using System.Globalization;
using Akka.Hosting;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Retention;
using Hyperspace.Client.Api;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Api.Health;

/// <summary>Reports a peer's disk usage and any problems with data retention.</summary>
internal sealed class StorageReport(PeerStorage storage, IReadOnlyActorRegistry registry)
{
    // Smaller stores, such as keys and settings, appear only in the JSON.
    private const long MinListedBytes = 100_000;
    private const string LimitRemedy = "Raise --max-disk, or lower --retention or --ledger-retention. Notes, lessons and account totals are never deleted.";

    /// <summary>Measures the running peer's stores.</summary>
    public async Task<(DiskUse Disk, IReadOnlyList<Finding> Findings)> CreateAsync(CancellationToken cancellationToken)
    {
        var stores = await Task.Run(storage.Measure, cancellationToken);
        var status = await PeerStorage.GetRetentionAsync(registry, cancellationToken);
        var disk = ToDiskUse(stores, storage.Options.Retention, status);
        return (disk, [.. Check(disk, status)]);
    }

    /// <summary>Converts sizes and settings to the API's result.</summary>
    public static DiskUse ToDiskUse(IReadOnlyList<StoreSize> stores, RetentionOptions options, RetentionStatus? status = null) =>
        new(
            stores.Sum(store => store.Bytes),
            [.. stores.Select(store => new StoreUse(store.Name, store.Bytes))],
            options.MaxDiskBytes == long.MaxValue ? null : options.MaxDiskBytes,
            ToDays(status?.Shortened ?? options.Traces),
            ToDays(status?.ShortenedLedger ?? options.Ledger)
        );

    /// <summary>Formats one line with the total size, the disk limit and the sizes of the larger stores.</summary>
    public static string Describe(DiskUse disk)
    {
        var excess = disk.TotalBytes > disk.MaxBytes ? ", over the limit" : "";
        var limit = disk.MaxBytes is { } max ? $" of {ByteSize.Format(max)}{excess}" : "";
        var listed = disk.Stores.Where(store => store.Bytes >= MinListedBytes);
        var stores = string.Join(", ", listed.Select(store => $"{store.Name} {ByteSize.Format(store.Bytes)}"));
        var total = ByteSize.Format(disk.TotalBytes) + limit;
        return stores.Length > 0 ? $"{total} ({stores})" : total;
    }

    /// <summary>Returns one line with the retention periods.</summary>
    public static string DescribeRetention(DiskUse disk) =>
        $"traces {FormatDays(disk.RetentionDays)}, individual payments {FormatDays(disk.LedgerRetentionDays)}";

    /// <summary>Returns a warning if the stores are larger than the disk limit, or null.</summary>
    public static Finding? CheckLimit(DiskUse disk) =>
        disk.TotalBytes > disk.MaxBytes
            ? Findings.Warning("retention", $"The stores exceed the disk limit, so traces may be deleted early. Disk use: {Describe(disk)}.", LimitRemedy)
            : null;

    private static IEnumerable<Finding> Check(DiskUse disk, RetentionStatus? status)
    {
        if (status?.Shortened is not null)
        {
            yield return Findings.Warning(
                "retention",
                $"The stores reached the disk limit, so traces are kept for only {FormatDays(disk.RetentionDays)}. Disk use: {Describe(disk)}.",
                LimitRemedy
            );
        }
        else if (CheckLimit(disk) is { } exceeded)
        {
            yield return exceeded;
        }

        if (status?.ShortenedLedger is not null)
        {
            yield return Findings.Warning(
                "retention",
                $"Payments reached their share of the disk limit, so they are compacted into totals after {FormatDays(disk.LedgerRetentionDays)}.",
                LimitRemedy
            );
        }

        if (status?.Error is { } error)
        {
            yield return Findings.Warning("retention", $"Some old records could not be deleted: {error}", "Check the disk. The peer tries again every hour.");
        }
    }

    private static double? ToDays(TimeSpan? time) => time is { } known && known != TimeSpan.MaxValue ? Math.Round(known.TotalDays, 1) : null;

    private static string FormatDays(double? days) =>
        days switch
        {
            null => "unlimited",
            1 => "1 day",
            _ => string.Create(CultureInfo.InvariantCulture, $"{days} days"),
        };
}
