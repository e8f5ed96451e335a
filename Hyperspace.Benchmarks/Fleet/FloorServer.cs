using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Benchmarks.Speed;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Benchmarks.Fleet;

/// <summary>The least that can serve a <see cref="FleetAgent"/>: HTTP, constant lessons, one SQLite insert for a run and one update for its reward.</summary>
internal static class FloorServer
{
    /// <summary>The name of the server in the <c>speed server</c> command.</summary>
    public const string Name = "floor";

    private const string Schema = "CREATE TABLE IF NOT EXISTS runs (id INTEGER PRIMARY KEY, reward REAL, run TEXT);";

    /// <summary>Serves requests until standard input closes.</summary>
    public static async Task RunAsync(string directory, CancellationToken cancellationToken)
    {
        using var database = new SqliteDatabase(Path.Combine(directory, "floor.db"), Schema);
        var lessons = string.Join('\n', Enumerable.Range(0, 25).Select(FleetAgent.GetLesson));
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        await using var app = builder.Build();
        app.Run(async context =>
        {
            var request = (await JsonNode.ParseAsync(context.Request.Body))!;
            var result = Respond(request["params"]!);
            await context.Response.WriteAsync(new JsonObject { ["id"] = request["id"]!.DeepClone(), ["result"] = result }.ToJsonString());
        });
        await app.StartAsync(cancellationToken);
        await ServerProcess.SignalReadyAndWaitAsync(app.Urls.First() + "/", cancellationToken);

        JsonObject Respond(JsonNode request)
        {
            var result = new JsonObject { ["warnings"] = new JsonArray() };
            if (request["run"] is { } run)
            {
                result["runId"] = $"{database.Write(file => file.Scalar("INSERT INTO runs (run) VALUES ($0) RETURNING id", run.ToJsonString()))}";
            }
            else if (request["runId"] is { } id)
            {
                database.Write(file => file.Execute("UPDATE runs SET reward = $0 WHERE id = $1", (double)request["reward"]!, (string)id!));
            }
            else if (request["task"] is not null)
            {
                result["instructions"] = lessons;
            }

            return result;
        }
    }
}
