using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Runtime.Persistence.Postgres;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Tests.Clusters;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Recursive;

namespace Hyperspace.Tests.Retention;

/// <summary>Tests erasure, and the reading of threads, with the data in PostgreSQL.</summary>
[Collection(PostgresCollection.Name)]
[Nightly]
public class PostgresErasureTests(PostgresServer server)
{
    [ThoroughFact]
    public async Task Erased_steps_and_tasks_are_in_no_row_of_the_journal()
    {
        await using var network = TestNetwork.OnRealTime();
        var database = new DatabaseOptions(PostgresServer.Parse(await server.CreateAsync()));
        var peer = await network.StartAsync("peer", options => options with { Database = database });
        await using var worker = await TaskAgent.ServeAsync(peer, "echo", (_, task) => Task.FromResult<JsonNode?>($"{task["task"]}"));
        var session = (await peer.CallAsync(new StateBegin(1))).Id;
        foreach (var user in (string[])["okapi", "zebra"])
        {
            await peer.CallAsync(new RecursiveRun($"I am {user}.", "echo", SessionId: session));
            await peer.CallAsync(new SelfImprovingRecordTrajectory("chat", [new("ask")], 1, $"I am {user}.", SessionId: session, User: user));
        }

        var rated = await peer.CallAsync(new RecursiveRun("Find the zebra.", "echo"));
        await peer.CallAsync(new RecursiveRate(rated.TaskId, 1));
        Assert.NotEqual(0, CountRows(database, "zebra"));

        await peer.CallAsync(new RunsErase("zebra"));
        await peer.CallAsync(new RunsErase(Id: rated.TaskId));
        await peer.RestartAsync();

        Assert.Equal(["I am okapi.", "[erased]"], (await peer.CallAsync(new StateGet(session))).Trace.Select(step => $"{step.Input}"));
        Assert.Equal(ErrorCodes.NotFound, await peer.CallAsync(new RecursiveGet(rated.TaskId)).ErrorCodeAsync());
        Assert.Equal(0, CountRows(database, "zebra"));

        var files = new SmallFiles(peer.DataDirectory, database);
        var names = Enumerable.Range(0, 150).Select(i => $"threads/{i}").ToList();
        names.ForEach(name => files.Write(name, [1]));
        Assert.Equal(names.Order(), files.ReadAll("threads").Select(file => file.Name).Order());
    }

    private static long CountRows(DatabaseOptions database, string word)
    {
        var (events, snapshots) = (PostgresSchema.GetJournalTable(Journals.Default), PostgresSchema.GetSnapshotTable(Journals.Default));
        var query =
            $"SELECT count(*) FROM (SELECT message FROM {events} UNION ALL SELECT snapshot FROM {snapshots}) AS stored WHERE position($1 IN message) > 0";
        using var connection = PostgresConnection.Open(database.Url);
        return connection.Query(query, row => row.GetInt64(0), System.Text.Encoding.UTF8.GetBytes(word))[0];
    }
}
