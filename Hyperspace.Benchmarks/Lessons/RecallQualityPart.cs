using System.Net.Sockets;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Hyperspace.Benchmarks.Learn;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Host.Endpoints.Hooks;
using Hyperspace.Tests;
using ModelContextProtocol.Client;
using ModelContextProtocol.Protocol;

namespace Hyperspace.Benchmarks.Lessons;

/// <summary>
/// Measures what the hooks and the MCP tools of a peer process show. Only the text of the answers is examined, so any build can be measured. Each query has
/// a new session outside any project, so there are no opening lessons. Tokens are bytes divided by 4.
/// </summary>
internal sealed partial class RecallQualityPart(ChildPeer peer, HttpClient hooks, CancellationToken cancellationToken)
{
    private const int ToolQueryCount = 400;

    private readonly Dictionary<string, string> _shortIds = [];

    /// <summary>Measures one build on one set: a built-in set of queries, or a folder with lessons or with ToolE.</summary>
    public static async Task<List<Figure>> MeasureAsync(string set, string? program, string[] arguments, CancellationToken cancellationToken)
    {
        var directory = Directory.CreateTempSubdirectory("hyperspace-bench-lessons-");
        try
        {
            var data = Path.Combine(directory.FullName, "peer");
            var options = new ChildPeerOptions("lessons", data, Arguments: arguments)
            {
                Program = program,
                Environment = new Dictionary<string, string> { ["HYPERSPACE_EMBEDDER"] = "" },
            };
            await using var peer = await ChildPeer.StartAsync(options, cancellationToken);
            using var hooks = new HttpClient(new SocketsHttpHandler { UseProxy = false, ConnectCallback = (_, token) => ConnectAsync(data, token) });
            var part = new RecallQualityPart(peer, hooks, cancellationToken);
            return await (File.Exists(Path.Combine(set, "plugin_des.json")) ? part.MeasureToolsAsync(set) : part.MeasureLessonsAsync(set));
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }

    private static async ValueTask<Stream> ConnectAsync(string data, CancellationToken token)
    {
        var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);

        // The name of the socket differs between builds.
        await socket.ConnectAsync(new UnixDomainSocketEndPoint(Directory.GetFiles(data, "*.sock").Single()), token);
        return new NetworkStream(socket, ownsSocket: true);
    }

    private static List<T> Read<T>(string folder, string name) =>
        [.. File.ReadLines(Path.Combine(folder, $"{name}.jsonl")).Select(line => JsonSerializer.Deserialize<T>(line, JsonSerializerOptions.Web)!)];

    private async Task<List<Figure>> MeasureLessonsAsync(string set)
    {
        var isFolder = Directory.Exists(set);
        var lessons = isFolder ? Read<Lesson>(set, "lessons") : [.. LessonData.Lessons.Select(lesson => new Lesson(lesson.Id, lesson.Subject, lesson.Text))];
        var queries = isFolder
            ? Read<Query>(set, "queries")
            :
            [
                .. LessonData
                    .GetQueries(set)
                    .Select(q => q.Kind == "error" ? new Query("failure", null, "run", q.Query, q.Relevant) : new(q.Kind, q.Query, null, null, q.Relevant)),
            ];
        List<string[]> stores = [.. isFolder ? Read<string[]>(set, "stores") : [], [.. lessons.Select(lesson => lesson.Id)]];
        var answers = new List<(string Name, bool IsHit, double Tokens)>();
        foreach (var store in stores)
        {
            await StoreAsync(lessons.FindAll(lesson => store.Contains(lesson.Id)));
            foreach (var query in queries.Where(query => query.Relevant.Count == 0 || query.Relevant.Any(store.Contains)))
            {
                var relevant = query.Relevant.Select(_shortIds.GetValueOrDefault).ToHashSet();
                Add(relevant.Count == 0 ? "unrelated, hook answers" : "hook hit@3", await CallHookAsync(query), 3);
                if (relevant.Count > 0)
                {
                    Add("recall hit@5", await CallToolAsync("recall", "query", query.Prompt ?? query.Error!), 5);
                }

                void Add(string name, string text, int places)
                {
                    var isHit = LessonId().Matches(text).Take(places).Any(id => relevant.Count == 0 || relevant.Contains(id.Value));
                    answers.Add(($"{Path.GetFileName(set)}, {store.Length} lessons: {query.Kind}, {name}", isHit, Encoding.UTF8.GetByteCount(text) / 4.0));
                }
            }
        }

        return
        [
            .. answers
                .GroupBy(answer => answer.Name)
                .SelectMany(group =>
                    (Figure[])
                        [
                            new($"{group.Key} ({group.Count()} queries)", group.Average(answer => answer.IsHit ? 100.0 : 0), "%"),
                            new($"{group.Key}, mean tokens", group.Average(answer => answer.Tokens), ""),
                        ]
                ),
        ];
    }

    private async Task<List<Figure>> MeasureToolsAsync(string folder)
    {
        var (data, ids, hits) = (ToolQueries.Load(new DirectoryInfo(folder)), new Dictionary<string, string>(), 0);
        foreach (var (name, description) in data.Tools)
        {
            var provider = new { type = "http", url = "http://127.0.0.1:1/" };
            ids[name] = LearnPeer.GetToolName(name);
            await CallAsync(
                "tool.register",
                new
                {
                    name = ids[name],
                    description,
                    inputSchema = new { type = "object" },
                    provider,
                }
            );
        }

        await WaitForEmbeddingsAsync();
        foreach (var (text, tool) in data.Split(seed: 1, ToolQueryCount).HeldOut)
        {
            hits += ToolName().Matches(await CallToolAsync("find_tools", "task", text)).Take(3).Any(name => name.Value == ids[tool]) ? 1 : 0;
        }

        return [new($"ToolE: find_tools hit@3 ({ToolQueryCount} queries)", 100.0 * hits / ToolQueryCount, "%", AtLeast: 60)];
    }

    private async Task StoreAsync(List<Lesson> lessons)
    {
        foreach (var id in _shortIds.Keys.Except(lessons.Select(lesson => lesson.Id)).ToList())
        {
            await CallAsync("lessons.delete", new { id = _shortIds[id] });
            _shortIds.Remove(id);
        }

        foreach (var lesson in lessons.Where(lesson => !_shortIds.ContainsKey(lesson.Id)))
        {
            _shortIds[lesson.Id] = ((string)(await CallAsync("lessons.add", new { text = lesson.Text, taskType = lesson.Tag }))!["id"]!)[..8];
        }

        await WaitForEmbeddingsAsync();
    }

    // A peer lists its background work after two seconds.
    private async Task WaitForEmbeddingsAsync()
    {
        do
        {
            await Task.Delay(TimeSpan.FromSeconds(2.1), cancellationToken);
        } while ((await CallAsync("node.info", new { }))!["underway"]!.AsArray().Count > 0);
    }

    private Task<JsonNode?> CallAsync(string method, object request) =>
        peer.Api.CallAsync(method, JsonSerializer.SerializeToNode(request)!.AsObject(), cancellationToken);

    private async Task<string> CallHookAsync(Query query)
    {
        var input = new
        {
            session_id = Guid.NewGuid(),
            hook_event_name = query.Prompt is null ? "PostToolUseFailure" : "UserPromptSubmit",
            prompt = query.Prompt,
            tool_name = "Bash",
            tool_input = new { command = query.Command },
            error = query.Error,
        };
        using var response = await hooks.PostAsync(HookCommand.Marker + "claude", new StringContent(JsonSerializer.Serialize(input)), cancellationToken);
        var body = await response.EnsureSuccessStatusCode().Content.ReadAsStringAsync(cancellationToken);
        return body.Length == 0 ? "" : (string)JsonNode.Parse(body)!["hookSpecificOutput"]!["additionalContext"]!;
    }

    private async Task<string> CallToolAsync(string tool, string argument, string value)
    {
        var options = new HttpClientTransportOptions
        {
            Endpoint = new Uri(peer.ApiUrl, "mcp"),
            AdditionalHeaders = new Dictionary<string, string> { ["Authorization"] = $"Bearer {peer.Token}" },
        };
        await using var client = await McpClient.CreateAsync(new HttpClientTransport(options), cancellationToken: cancellationToken);
        var result = await client.CallToolAsync(tool, new Dictionary<string, object?> { [argument] = value }, cancellationToken: cancellationToken);
        var text = string.Join('\n', result.Content.OfType<TextContentBlock>().Select(block => block.Text));
        return result.IsError == true ? throw new InvalidOperationException($"The {tool} tool failed: {text}") : text;
    }

    [GeneratedRegex("(?m)(?<=^- lesson )[0-9a-f]{8}")]
    private static partial Regex LessonId();

    [GeneratedRegex(@"(?m)(?<=^  tool: \w+/)\S+")]
    private static partial Regex ToolName();

    private sealed record Lesson(string Id, string Tag, string Text);

    private sealed record Query(string Kind, string? Prompt, string? Command, string? Error, IReadOnlyList<string> Relevant);
}
