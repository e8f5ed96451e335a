using Google.Protobuf;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Runtime.Persistence.Postgres;
using Hyperspace.Actors.Runtime.Persistence.SharedTables;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;
using Hyperspace.Tests.Clusters;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.Time.Testing;
using Npgsql;

namespace Hyperspace.Tests.Learning;

/// <summary>Commit 06e0617d kept a cluster's runs in a SQLite file on every process, and mirrored its rows through PostgreSQL.</summary>
[Collection(PostgresCollection.Name)]
public sealed class MirroredRunMigrationTests(PostgresServer server)
{
    private static readonly PlaybookKey Key = new("support", Audience.Private);
    private static readonly RunContent Content = new()
    {
        Id = new('a', 32),
        Run = new() { Input = "Hello." },
    };
    private static readonly Feedback Rating = new() { Correction = "Greet.", TimeMs = 2 };

    [ThoroughFact]
    public async Task Mirrored_rows_move_to_the_run_tables_once_and_leave_no_copy()
    {
        using var directories = new TemporaryDirectories();
        var path = Path.Combine(Directory.CreateDirectory(directories.Next()).FullName, RunFile.FileName);
        var url = PostgresServer.Parse(await server.CreateAsync());
        await using var connection = PostgresConnection.Open(url);
        await PostgresSchema.EnsureCreatedAsync(connection, default);
        WriteMirror(path, connection);

        PostgresRunSchema.Prepare(url, path, isLeader: true, Assert.Fail);
        PostgresRunSchema.Prepare(url, path, isLeader: true, Assert.Fail);

        using var database = new PostgresRunDatabase(url);
        var store = new SqlRunStore(database, new(), new FakeTimeProvider());
        var run = Assert.Single(store.ListOfUser(RunKeys.HashUser("ada")));
        Assert.Equal((7, RunKeys.GetLocator(Content.Id), Key), (run.Number, run.Locator, run.Playbook));
        Assert.Equal([Rating], run.Feedback);
        Assert.Equal(Content.Run, store.FindContent(run.Number)!.Run);
        Assert.True(store.GetHoldoutCounts(Key, 0).Counts is [{ Rated: 5, Accepted: 3 }]);
        Assert.Equal(["a", "b"], Assert.Single(store.GetVersions(Key)).Lessons);
        Assert.True(store.IsErased("erasure"));
        Assert.Empty(connection.Query("SELECT FROM hyperspace.store_rows", _ => true));
        Assert.False(File.Exists(path));

        var next = await store.AddAsync(new(run with { Locator = RunKeys.GetLocator("next") }, Content, User: null, Conversation: 2, ResumedMs: 0));
        Assert.True(next!.Number > 8);
    }

    // Run 8 was deleted, so only its key is mirrored.
    private static void WriteMirror(string path, NpgsqlConnection database)
    {
        var playbook = $"'{Key.TaskType}', '{Key.Audience.Value}'";
        var feedback = new FeedbackList { Items = { Rating } };
        var legacy = $"""
            CREATE TABLE replica AS SELECT 'leader' AS writer;
            CREATE TABLE runs (number PRIMARY KEY, locator, task_type, audience, recorded_ms, model, token, source, has_outside_text, share, is_held_out,
                user, conversation, resumed_ms, feedback, rated_ms, is_reflected, is_counted);
            CREATE TABLE contents (number PRIMARY KEY, bytes);
            CREATE TABLE holdout (task_type, audience, resumed_ms, day, share, is_held_out, is_reviewer, rated, accepted,
                PRIMARY KEY (task_type, audience, resumed_ms, day, share, is_held_out, is_reviewer));
            CREATE TABLE playbooks (task_type, audience, time_ms, lessons, PRIMARY KEY (task_type, audience, time_ms));
            CREATE TABLE erasures (id PRIMARY KEY, time_ms);
            INSERT INTO runs VALUES (7, x'{RunKeys.GetLocator(Content.Id)}', {playbook}, 1, 'model', NULL, 1, 0, 0.1, 0,
                x'{Convert.ToHexString(RunKeys.HashUser("ada"))}', 1, 0, x'{Convert.ToHexString(feedback.ToByteArray())}', 2, 0, 1);
            INSERT INTO runs (number) VALUES (8);
            INSERT INTO contents VALUES (7, x'{Convert.ToHexString(Content.ToByteArray())}');
            INSERT INTO holdout VALUES ({playbook}, 0, 1, 0.1, 0, 0, 5, 3);
            INSERT INTO playbooks VALUES ({playbook}, 1, 'a b');
            INSERT INTO erasures VALUES ('erasure', 1);
            """;
        using var file = new SqliteConnection($"Data Source={path};Pooling=False");
        file.Open();
        using var create = new SqliteCommand(legacy, file);
        create.ExecuteNonQuery();
        foreach (var name in (string[])["runs", "contents", "holdout", "playbooks", "erasures"])
        {
            using var select = new SqliteCommand($"SELECT * FROM {name}", file);
            using var reader = select.ExecuteReader();
            while (reader.Read())
            {
                const string Insert = "INSERT INTO hyperspace.store_rows VALUES ('runs.db', $1, 1, CASE WHEN $2 THEN now() END, $3)";
                var isDeleted = reader.IsDBNull(1);
                var row = SqliteTableSchema.Load(file, name).Read(reader, isDeleted);
                database.Query(Insert, _ => true, SqliteTableSchema.ComputeRowId(row), isDeleted, row.ToByteArray());
            }
        }
    }
}
