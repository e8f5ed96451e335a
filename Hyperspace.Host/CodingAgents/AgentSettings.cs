using System.Text.Json.Nodes;

namespace Hyperspace.Host.CodingAgents;

/// <summary>Returns the value at a path in a JSON or TOML file, or null if the file or the value does not exist.</summary>
internal delegate JsonNode? SettingReader(string file, params string[] path);

/// <summary>An event to handle, and the pattern that selects its tools or causes. A null pattern selects all.</summary>
internal sealed record HookSubscription(string Event, string? Matcher = null);

/// <summary>A Hyperspace hook in an agent's settings, with the positions of its group in the event and of its handler in the group.</summary>
internal sealed record InstalledHook(string Event, int Group, int Position, string? Matcher, JsonObject Handler);

/// <summary>The location of an array of tool names in a settings file.</summary>
internal sealed record AllowList(string File, string[] Path);
