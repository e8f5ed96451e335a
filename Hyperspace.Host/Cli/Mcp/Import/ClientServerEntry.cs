using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Mcp.Import;

/// <summary>Converts one server entry, in the format of any supported client, to a registration.</summary>
/// <param name="entry">The entry. The conversion removes each setting that it uses.</param>
/// <param name="variables">The values of the variables.</param>
/// <param name="expands">Whether the client expands variables. Codex and Claude Desktop do not.</param>
internal sealed class ClientServerEntry(JsonObject entry, ClientVariables variables, bool expands)
{
    private static readonly string[] Transports = ["stdio", "local", "http", "streamable-http", "streamableHttp", "sse", "remote"];
    private static readonly string[] ScriptExtensions = [".js", ".mjs", ".cjs", ".ts", ".mts", ".py", ".rb", ".php", ".sh", ".dll", ".jar"];

    private readonly List<string> _missing = [];
    private List<string> _serverVariables = [];

    /// <summary>Converts the entry. A problem is returned in the result, so that it does not affect other servers.</summary>
    /// <param name="name">The server's name.</param>
    /// <param name="ownApi">The address of this peer's API.</param>
    public ConfiguredServer Convert(string name, Uri ownApi)
    {
        var server = new ConfiguredServer(name);
        var disabled = Take("disabled")?.GetValueKind();
        var enabled = Take("enabled")?.GetValueKind();
        if (disabled == JsonValueKind.True || enabled == JsonValueKind.False)
        {
            return server with { SkipReason = "It is disabled in the configuration." };
        }

        try
        {
            var registration = entry.ContainsKey("command") ? ConvertCommand() : ConvertUrl();
            if (name == "hyperspace" || IsOwnServer(registration, ownApi))
            {
                return server with { SkipReason = "It is Hyperspace's own server." };
            }

            var type = Take("type", "transport")?.ToString();
            if (type is not null && !Transports.Contains(type))
            {
                _missing.Add($"The transport '{type}' is not supported. Use stdio, HTTP or SSE.");
            }

            registration = registration with { Name = name, Tools = TakeList("enabled_tools", "includeTools") ?? ["*"] };
            var excluded = TakeList("disabled_tools", "excludeTools", "disabledTools") ?? [];
            if (_missing.Count > 0)
            {
                return server with { Error = string.Join(' ', _missing.Distinct()) };
            }

            return server with
            {
                Registration = registration,
                ExcludedTools = excluded,
                UnusedSettings = [.. entry.Select(setting => setting.Key)],
            };
        }
        catch (CommandException e)
        {
            return server with { Error = e.Message };
        }
    }

    private static bool IsOwnServer(BridgeRegisterMcpServer registration, Uri ownApi)
    {
        List<string> line = [registration.Url, .. registration.Args ?? []];
        var program = line.FindIndex(word => Path.GetFileName(word) is "hyperspace" or "hyperspace.exe" or "hyperspace.dll");
        var runsOwnCommand = program >= 0 && line.Skip(program + 1).Contains("mcp");
        var usesOwnPort = Uri.TryCreate(line[0], UriKind.Absolute, out var url) && url.IsLoopback && url.Port == ownApi.Port;
        return runsOwnCommand || usesOwnPort;
    }

    private Dictionary<string, string> TakeEnvironment()
    {
        var env = TakeMap("env", "environment");
        foreach (var name in TakeList("env_vars") ?? [])
        {
            // Codex forwards these variables only if they are set.
            if (variables.GetEnvironment(name) is { } value)
            {
                env.TryAdd(name, value);
            }
        }

        var file = Take("envFile");
        if (file is not null)
        {
            foreach (var (name, value) in ClientVariables.ReadEnvFile(ToFullPath(file)).Reverse())
            {
                env.TryAdd(name, value);
            }
        }

        return env;
    }

    private BridgeRegisterMcpServer ConvertCommand()
    {
        var env = TakeEnvironment();
        var directory = Take("cwd");
        var cwd = directory is null ? variables.Workspace : ToFullPath(directory);
        _serverVariables = [.. env.Select(variable => variable.Key)];

        List<string> command = entry["command"] is JsonArray ? TakeList("command")! : [$"{Take("command")}"];
        var arguments = TakeList("args") ?? [];
        var line = command.Concat(arguments).Select(Expand).ToList();
        if (line.Count == 0 || line[0].Length == 0)
        {
            throw new CommandException("The command is empty.");
        }

        // The client ran the server without a sandbox. The paths in the entry show which files it needs.
        var writable = line.Skip(1)
            .Where(argument => Path.IsPathFullyQualified(argument) || argument.Split('/')[0] is "." or "..")
            .Where(argument => !ScriptExtensions.Contains(Path.GetExtension(argument)))
            .Select(argument => Path.GetFullPath(argument, cwd))
            .Where(Path.Exists)
            .Distinct();
        var readable = env.Values.Where(value => Path.IsPathFullyQualified(value) && File.Exists(value)).Distinct();
        return new($"stdio://{line[0]}", line[1..], env, AllowRead: [.. readable], AllowWrite: [.. writable], Cwd: cwd);
    }

    private BridgeRegisterMcpServer ConvertUrl()
    {
        var url = Take("url", "httpUrl", "serverUrl") ?? throw new CommandException("The entry has neither a command nor a URL.");
        var headers = TakeMap("headers", "http_headers");
        foreach (var (header, name) in TakeMap("env_http_headers"))
        {
            headers[header] = GetRequired(name);
        }

        var tokenVariable = Take("bearer_token_env_var");
        if (tokenVariable is not null)
        {
            headers["Authorization"] = $"Bearer {GetRequired(tokenVariable.ToString())}";
        }

        var headersHelper = Take("headersHelper");
        if (headersHelper is not null)
        {
            _missing.Add("headersHelper is not supported. Import the server's URL with --header.");
        }

        return new(Expand($"{url}"), Headers: headers);
    }

    private string GetRequired(string name)
    {
        var value = variables.GetEnvironment(name);
        if (value is null)
        {
            _missing.Add(ClientVariables.DescribeUnset(name));
        }

        return value ?? "";
    }

    private string ToFullPath(JsonNode path) => Path.Combine(variables.Workspace, Expand($"{path}"));

    private string Expand(string text)
    {
        var expanded = expands ? variables.Expand(text, _serverVariables, _missing) : text;
        if (expanded.Contains('\0', StringComparison.Ordinal))
        {
            throw new CommandException("A setting contains a NUL character. Remove it.");
        }

        if (expanded.StartsWith("~/", StringComparison.Ordinal))
        {
            return variables.Home + expanded[1..];
        }

        return expanded;
    }

    private JsonNode? Take(params string[] names)
    {
        var name = Array.Find(names, entry.ContainsKey) ?? names[0];
        var value = entry[name];
        entry.Remove(name);
        return value;
    }

    private List<string>? TakeList(params string[] names) =>
        Take(names) switch
        {
            null => null,
            JsonArray items when items.All(item => item is JsonValue) => [.. items.Select(item => $"{item}")],
            _ => throw new CommandException($"Invalid '{names[0]}': expected a list of strings."),
        };

    private Dictionary<string, string> TakeMap(params string[] names) =>
        Take(names) switch
        {
            null => [],
            JsonObject map when map.All(pair => pair.Value is null or JsonValue) => map.Where(pair => pair.Value is not null)
                .ToDictionary(pair => pair.Key, pair => Expand($"{pair.Value}")),
            _ => throw new CommandException($"Invalid '{names[0]}': expected an object of strings."),
        };
}
