using System.Collections.Concurrent;
using System.Net.WebSockets;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Tests.Network;
using ModelContextProtocol;
using ModelContextProtocol.Client;

namespace Hyperspace.Tests.Circles;

/// <summary>
/// Calls API methods and MCP tools with a unique marker in every input that accepts text. The inputs are read from the API's records and the tools' schemas,
/// so new methods and parameters are covered without changes here.
/// </summary>
internal sealed class MarkerPlanter(TestPeer peer)
{
    /// <summary>The start of every marker. The rest is four letters, so that a marker is valid as a name and survives stemming and redaction.</summary>
    public const string Prefix = "zqmark";

    private const int MaxDepth = 3;
    private readonly ConcurrentDictionary<string, string> _inputs = new();
    private int _count;

    /// <summary>The input in which each marker was planted, such as <c>memory.store content</c>.</summary>
    public IReadOnlyDictionary<string, string> Inputs => _inputs;

    /// <summary>For each method or tool that was called, null if any call succeeded, or else the last error.</summary>
    public ConcurrentDictionary<string, string?> Errors { get; } = new();

    /// <summary>The project folder of every call, or null for none.</summary>
    public string? Folder { get; init; }

    /// <summary>The start of this instance's markers.</summary>
    public string MarkerPrefix { get; init; } = Prefix;

    /// <summary>Every result and error, with the name of its method or tool.</summary>
    public ConcurrentQueue<(string Name, string Text)> Responses { get; } = new();

    /// <summary>Returns a new marker for an input.</summary>
    public string Plant(string input)
    {
        var number = Interlocked.Increment(ref _count);
        var marker = MarkerPrefix + string.Concat(Enumerable.Range(0, 4).Select(digit => "bcdfghjkmnpqrvwx"[(number >> (4 * digit)) & 15]));
        _inputs[marker] = input;
        return marker;
    }

    /// <summary>Calls a method once with its required parameters, and once more for each value of each optional parameter.</summary>
    /// <param name="method">The method.</param>
    /// <param name="getFixed">Returns the parameters that must refer to something real. They override the generated ones.</param>
    /// <param name="label">The name under which the markers are listed.</param>
    public async Task CallAsync(ApiMethod method, Func<JsonObject> getFixed, string label)
    {
        // An explicit audience is a request to share, not a default.
        var members = method.Request.Members.Where(member => member.Name != "audience").ToList();
        var fixedNames = getFixed().Select(parameter => parameter.Key).ToHashSet();
        var variants = members
            .Where(member => !fixedNames.Contains(member.Name))
            .SelectMany(member =>
                member.AllowedValues?.Select(value => (member, Value: JsonSerializer.SerializeToNode(value)))
                ?? (
                    member.Type == typeof(bool) ? [(member, !(bool)(member.Default ?? false))]
                    : !member.IsRequired && HasText(member.Type) ? [(member, null)]
                    : []
                )
            )
            .Select(variant => ((ApiMember?)variant.member, variant.Value));
        foreach (var (varied, value) in variants.Prepend((null, null)))
        {
            var (parameters, owner) = (getFixed(), varied?.Name == "includePublic" ? $"{label}+includePublic" : label);
            foreach (var member in members.Where(member => (member.IsRequired || member == varied) && !fixedNames.Contains(member.Name)))
            {
                parameters[member.Name] = member == varied && value is not null ? value : Generate(member, owner, 0);
            }

            Record(method.Name, await SendAsync(method.Name, parameters));
        }
    }

    /// <summary>Calls every MCP tool in one run: with all text arguments, with the required ones only, and with each flag set.</summary>
    public async Task CallMcpToolsAsync(Func<string, JsonObject> getFixed, bool alsoWithoutFixed = true)
    {
        var headers = new Dictionary<string, string>
        {
            ["Authorization"] = $"Bearer {peer.Api.Address.Token}",
            ["Hyperspace-Run"] = Plant("MCP run id"),
            ["Hyperspace-Folder"] = Uri.EscapeDataString(Folder ?? Path.Combine(Path.GetTempPath(), Plant("MCP folder"))),
        };

        // Outside a project, the agent's text would otherwise never leave this peer.
        if (Folder is null && peer.Get<Actors.Network.Access.IPeerDirectory>() is { DefaultAudience.IsPrivate: false, Circles: [var circle] })
        {
            headers["Hyperspace-Circle"] = circle.Name;
        }

        await using var client = await McpClient.CreateAsync(
            new HttpClientTransport(new HttpClientTransportOptions { Endpoint = new Uri(peer.Process.Api, "mcp"), AdditionalHeaders = headers })
        );

        // The outcome is reported last, so that the run contains all other calls.
        foreach (var tool in (await client.ListToolsAsync()).OrderBy(tool => tool.Name == "report_outcome"))
        {
            var schema = JsonSerializer.SerializeToNode(tool.JsonSchema)!;
            var properties = schema["properties"]?.AsObject().ToDictionary(p => p.Key, p => p.Value!["type"]?.ToString()) ?? [];
            var required = schema["required"]?.AsArray().Select(name => name!.ToString()).ToList() ?? [];
            var text = properties.Where(p => p.Value is "string" or "array" or "object").Select(p => p.Key).Union(required).ToList();
            var flags = properties.Where(p => p.Value == "boolean").Select(p => text.Union([p.Key]).ToList());
            var calls = new List<JsonObject>();
            foreach (var names in flags.Prepend(text).Append(required))
            {
                foreach (var arguments in new[] { getFixed(tool.Name), [] }.Take(alsoWithoutFixed ? 2 : 1))
                {
                    foreach (var name in names.Where(name => !arguments.ContainsKey(name)))
                    {
                        var marker = Plant($"{tool.Name} {name}");
                        arguments[name] = properties[name] switch
                        {
                            "boolean" => true,
                            "number" or "integer" => 1,
                            "array" when name == "before" => new JsonArray(new JsonObject { ["command"] = $"make {marker}" }),
                            "array" => new JsonArray($"Always check {marker} before the first call."),
                            "object" => new JsonObject { [marker] = marker },
                            _ => marker,
                        };
                    }

                    calls.Add(arguments);
                }
            }

            // Concurrently, because a search for an unknown worker takes seconds.
            await Task.WhenAll(calls.Select(async arguments => Record(tool.Name, await CallToolAsync(client, tool.Name, arguments))));
        }
    }

    private async Task<string?> CallToolAsync(McpClient client, string tool, JsonObject arguments)
    {
        try
        {
            var result = await client.CallToolAsync(tool, arguments.ToDictionary(argument => argument.Key, argument => (object?)argument.Value));
            Responses.Enqueue((tool, JsonSerializer.Serialize(result.Content)));
            return result.IsError == true ? JsonSerializer.Serialize(result.Content) : null;
        }
        catch (McpException e)
        {
            return e.Message;
        }
    }

    private void Record(string name, string? error) => Errors.AddOrUpdate(name, error, (_, previous) => previous is null ? null : error);

    // Some methods exist only on a WebSocket.
    private async Task<string?> SendAsync(string method, JsonObject parameters)
    {
        using var timeout = new CancellationTokenSource(HangGuard.Timeout);
        using var socket = new ClientWebSocket();
        socket.Options.SetRequestHeader("Authorization", $"Bearer {peer.Api.Address.Token}");
        socket.Options.SetRequestHeader("Hyperspace-Project", Uri.EscapeDataString(Folder ?? ""));

        // An agent's lessons and notes would stay private after a call to a stranger, and could not leak.
        socket.Options.SetRequestHeader("Hyperspace-User", "person");
        await socket.ConnectAsync(new UriBuilder(peer.Process.Api) { Scheme = "ws", Path = "ws" }.Uri, timeout.Token);
        var request = $$"""{"jsonrpc":"2.0","id":1,"method":"{{method}}","params":{{parameters.ToJsonString()}}}""";
        await socket.SendAsync(Encoding.UTF8.GetBytes(request), WebSocketMessageType.Text, endOfMessage: true, timeout.Token);
        while (true)
        {
            await using var message = WebSocketStream.CreateReadableMessageStream(socket);
            if (await JsonNode.ParseAsync(message, cancellationToken: timeout.Token) is JsonObject response && response["id"] is not null)
            {
                Responses.Enqueue((method, response.ToJsonString()));
                return response["error"]?["message"]?.ToString();
            }
        }
    }

    private static bool HasText(Type type) => !type.IsValueType || type == typeof(JsonElement);

    private JsonNode? Generate(ApiMember member, string owner, int depth) =>
        member.AllowedValues is [var first, ..] ? JsonSerializer.SerializeToNode(first)
        : member.Range is { } range
            ? JsonSerializer.SerializeToNode(Math.Clamp(1, Convert.ToDouble(range.Minimum, null), Convert.ToDouble(range.Maximum, null)))
        : Generate(member.Type, $"{owner} {member.Name}", depth);

    private JsonNode? Generate(Type type, string input, int depth)
    {
        if (ApiRecord.IsRecordType(type))
        {
            // A marker would violate a pattern, and the whole request would be rejected before it is processed.
            var members = ApiRecord.For(type).Members.Where(m => m.IsRequired || (depth < MaxDepth && HasText(m.Type) && m.Pattern is null));
            return new JsonObject(members.Select(member => KeyValuePair.Create(member.Name, Generate(member, input, depth + 1))));
        }

        return type switch
        {
            _ when type == typeof(string) => Plant(input),
            _ when type == typeof(byte[]) => Convert.ToBase64String(Encoding.ASCII.GetBytes(Plant(input))),
            _ when type == typeof(JsonElement) || type.Name == typeof(IReadOnlyDictionary<,>).Name => new JsonObject { [Plant(input)] = Plant(input) },
            _ when type.Name == typeof(IReadOnlyList<>).Name => new JsonArray(Generate(type.GenericTypeArguments[0], input, depth)),
            _ when type.Name == typeof(Either<,>).Name => Generate(type.GenericTypeArguments[0], input, depth),
            _ when type == typeof(decimal) => 0.01m,
            _ when type == typeof(bool) => true,
            _ => 1,
        };
    }
}
