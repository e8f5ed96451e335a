using Hyperspace.Actors.Runtime.Persistence.Sqlite;

namespace Hyperspace.Tests.Loop;

/// <summary>Tests that an operator can inspect the databases of running peers with another program.</summary>
public class InspectedFilesTests
{
    /// <summary>
    /// If an SQLite client finds no lock from another process, it assumes that it is the last connection and deletes the write-ahead log that the peer is still
    /// writing to.
    /// </summary>
    [ThoroughFact]
    public async Task Payments_made_after_a_database_is_inspected_survive_a_kill()
    {
        await using var pair = await PaidPair.StartAsync();
        var session = await pair.BeginAsync(1);
        await pair.InvokeAsync(session, 1);
        await pair.Payee.Api.CallAsync("ledger.audit");
        var logs = ((string[])[pair.PayeeData, pair.PayerData]).SelectMany(data => Directory.GetFiles(data, "*.db-wal")).ToList();
        foreach (var log in logs)
        {
            SqliteFile.Open(log[..^"-wal".Length], "SELECT count(*) FROM sqlite_master").Dispose();
        }

        await pair.InvokeAsync(session, 2);
        var removed = logs.Where(log => !File.Exists(log)).ToList();
        pair.Payee.Kill();
        await pair.Payee.DisposeAsync();
        await pair.StartPayeeAsync();
        Assert.Equal(2 * PaidPair.Price, (await PaidPair.ChannelAsync(pair.Payee, "payee")).Accepted);
        Assert.Contains(Path.Combine(pair.PayeeData, SqliteJournals.PaymentsFile + "-wal"), logs);
        Assert.Empty(removed);
    }
}
