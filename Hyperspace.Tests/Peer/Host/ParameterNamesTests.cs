using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;

namespace Hyperspace.Tests.Host;

/// <summary>
/// Verifies that every API method of a real peer accepts exactly the parameter names of its request record, at every depth, and reads all of them.
/// </summary>
[ThoroughClass]
public sealed class ParameterNamesTests(PeerProcessFixture peer) : IClassFixture<PeerProcessFixture>
{
    // Longer than any string that a method accepts, except a task's output, but within the request size limit.
    private static readonly string TooLong = new('x', (1024 * 1024) + 1);

    [Fact]
    [Nightly]
    public async Task Invalid_value_is_rejected_with_the_parameter_name()
    {
        // Any JSON that fits into a request is a valid task output, and the peer shortens the values of a run.
        var limited = AllMembers()
            .Where(place => (place.Method.Name, place.Member.Name) != ("recursive.complete", "output"))
            .Where(place => place.Member.Type != typeof(JsonElement) || place.Member.MaxLength != ApiLimits.MaxRequestBytes);
        foreach (var (method, path, member) in limited)
        {
            var wrong = member.Type == typeof(JsonElement) && !member.IsObject ? JsonValue.Create(TooLong) : JsonNode.Parse("[[0]]")!;
            var error = await ErrorAsync(method, path, member.Name, wrong);
            Assert.True(
                error["data"]!["code"]!.GetValue<string>() == "INVALID_PARAMS"
                    && error["message"]!.GetValue<string>().Contains($"'{path}{member.Name}", StringComparison.Ordinal),
                $"{method.Name} with an invalid '{path}{member.Name}': {error.ToJsonString()}"
            );
        }
    }

    [Fact]
    [Nightly]
    public async Task Unknown_parameter_is_rejected_with_the_closest_known_name()
    {
        var places = AllMembers().ToList();
        Assert.Contains(places, place => place.Path == "steps[0].");
        foreach (var (method, path, member) in places)
        {
            var error = await ErrorAsync(method, path, member.Name + "x", 1);
            Assert.Equal($"Unknown parameter '{path}{member.Name}x'. Did you mean '{path}{member.Name}'?", error["message"]!.GetValue<string>());
        }

        foreach (var method in peer.Methods)
        {
            var names = method.Request.Members.Select(m => m.Name).ToList();
            var error = await ErrorAsync(method, "", "0123456789abcdefghijk", 1);
            Assert.Equal("INVALID_PARAMS", error["data"]!["code"]!.GetValue<string>());
            Assert.EndsWith(
                names.Count == 0 ? "None are accepted." : $"Expected one of: {string.Join(", ", names)}.",
                error["message"]!.GetValue<string>(),
                StringComparison.Ordinal
            );
        }
    }

    [Fact]
    public async Task Api_results_are_accepted_unchanged_as_parameters()
    {
        var session = await ResultAsync("state.begin", new JsonObject { ["budget"] = new JsonObject { ["max"] = 1 } });
        var again = await ResultAsync("state.begin", new JsonObject { ["budget"] = session["budget"]!.DeepClone() });
        Assert.Equal(session["budget"]!.ToJsonString(), again["budget"]!.ToJsonString());

        var tool = await ResultAsync(
            "tool.register",
            JsonNode
                .Parse(
                    """
                    {"name":"page","description":"Reads a page.","capabilities":["web"],"inputSchema":{"type":"object"},
                     "provider":{"type":"builtin","tool":"fetch-page"}}
                    """
                )!
                .AsObject()
        );
        await ResultAsync(
            "tool.invoke",
            new JsonObject
            {
                ["toolId"] = tool["toolId"]!.DeepClone(),
                ["params"] = new JsonObject { ["url"] = "http://127.0.0.1:1/" },
                ["sessionId"] = session["id"]!.DeepClone(),
            }
        );
        var trace = (await ResultAsync("state.get", new JsonObject { ["sessionId"] = session["id"]!.DeepClone() }))["trace"]!;
        Assert.NotEmpty(trace.AsArray());
        var run = new JsonObject
        {
            ["taskType"] = "whole",
            ["input"] = "read it",
            ["steps"] = trace.DeepClone(),
            ["reward"] = 0.5,
        };
        run["preview"] = true;
        var preview = (await ResultAsync("selfImproving.recordTrajectory", run))["preview"]!;
        var recorded = await ResultAsync("selfImproving.recordTrajectory", preview["run"]!.DeepClone().AsObject());
        var known = (await ResultAsync("runs.list", new JsonObject { ["id"] = recorded["trajectoryId"]!.DeepClone() }))[0]!;
        await ResultAsync("selfImproving.recordTrajectory", known.DeepClone().AsObject());

        var hits = await ResultAsync("matrix.search", new JsonObject { ["query"] = "read a page" });
        var found = await ResultAsync("tool.discover", new JsonObject { ["query"] = "page", ["timeoutMs"] = 100 });
        Assert.All<(JsonNode Hit, string? Query)>([(hits[0]!, null), (found[0]!, "read a page")], given =>
        {
            var answer = peer.CallAsync(
                "matrix.feedback",
                new JsonObject
                {
                    ["result"] = given.Hit.DeepClone(),
                    ["query"] = given.Query,
                    ["vote"] = 1,
                }
            ).Result;
            Assert.True(answer["result"]!["outcomes"]!.GetValue<int>() > 0);
        });
    }

    /// <summary>Returns every member of every request record, including nested records, with its path prefix.</summary>
    private IEnumerable<(ApiMethod Method, string Path, ApiMember Member)> AllMembers() =>
        from method in peer.Methods
        from place in MembersOf(method.Request, "")
        select (method, place.Path, place.Member);

    private static IEnumerable<(string Path, ApiMember Member)> MembersOf(ApiRecord record, string path) =>
        record.Members.SelectMany(member =>
            Inner(member.Type) is { } inner
                ? MembersOf(inner.Record, $"{path}{member.Name}{(inner.IsList ? "[0]" : "")}.").Prepend((path, member))
                : [(path, member)]
        );

    /// <summary>Returns the record type of a member or of its list items, or null if it has none.</summary>
    private static (ApiRecord Record, bool IsList)? Inner(Type type) =>
        ApiRecord.IsRecordType(type) ? (ApiRecord.For(type), false)
        : type.IsGenericType && ApiRecord.IsRecordType(type.GetGenericArguments()[0]) ? (ApiRecord.For(type.GetGenericArguments()[0]), true)
        : null;

    private static JsonObject Sample(ApiRecord record) => new(record.Members.Select(member => KeyValuePair.Create(member.Name, Sample(member))));

    private static JsonNode? Sample(ApiMember member) =>
        Inner(member.Type) switch
        {
            ({ } record, true) => new JsonArray(Sample(record)),
            ({ } record, false) => Sample(record),
            _ when member.AllowedValues is { } allowed => JsonSerializer.SerializeToNode(allowed[0]),
            _ when member.Type == typeof(string) => member.Pattern is null ? "x"
            : member.Name is "trajectoryId" or "runId" or "id" ? new string('0', 64)
            : "USDC",
            _ when member.Type == typeof(bool) => false,
            _ when member.Type == typeof(byte[]) => "eA==",
            _ when member.Type == typeof(DateTimeOffset) => "2999-12-31T23:59:59Z",
            _ when member.Type == typeof(JsonElement) || member.Type == typeof(IReadOnlyDictionary<string, string>) => new JsonObject(),
            _ when member.Type == typeof(IReadOnlyList<string>) => new JsonArray("x"),
            _ when member.Type == typeof(IReadOnlyList<JsonElement>) => new JsonArray(new JsonObject()),
            _ when member.Range is { Maximum: double and < 1.0 } => 0,
            _ when member.Range is { Minimum: int minimum and > 1 } => minimum,
            _ => 1,
        };

    private async Task<JsonNode> ErrorAsync(ApiMethod method, string path, string name, JsonNode value)
    {
        JsonNode parameters = Sample(method.Request);
        var at = path.Split('.', StringSplitOptions.RemoveEmptyEntries)
            .Aggregate(parameters, (node, part) => part.EndsWith("[0]", StringComparison.Ordinal) ? node[part[..^3]]![0]! : node[part]!);
        at[name] = value.DeepClone();
        var answer = await peer.CallAsync(method.Name, parameters.AsObject());
        return answer["error"] ?? throw new InvalidOperationException($"{method.Name} took '{path}{name}': {answer.ToJsonString()}");
    }

    private async Task<JsonNode> ResultAsync(string method, JsonObject parameters)
    {
        var answer = await peer.CallAsync(method, parameters);
        return answer["result"] ?? throw new InvalidOperationException($"{method}: {answer.ToJsonString()}");
    }
}
