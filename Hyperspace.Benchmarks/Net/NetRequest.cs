using System.Text.Json;
using System.Text.Json.Serialization;

namespace Hyperspace.Benchmarks.Net;

/// <summary>
/// A command read from standard input. This one record has the fields of every command, and each command uses only some of them. <c>README.md</c>
/// lists the commands.
/// </summary>
internal sealed record NetRequest
{
    /// <summary>The request id, which can be any JSON value and is echoed in the response.</summary>
    public JsonElement? Id { get; init; }

    public string? Cmd { get; init; }

    public string? Ma { get; init; }

    public string? Peer { get; init; }

    public string? Protocol { get; init; }

    public string? Topic { get; init; }

    public string? Data { get; init; }

    public byte[]? DataBase64 { get; init; }

    public int? Size { get; init; }

    public int? Count { get; init; }

    /// <summary>The publish rate, in messages per second.</summary>
    public double? Rate { get; init; }

    public bool Quiet { get; init; }

    public bool Reset { get; init; }

    public bool Collect { get; init; }

    public string? Key { get; init; }

    public byte[]? KeyBase64 { get; init; }

    public string? Value { get; init; }

    public byte[]? ValueBase64 { get; init; }

    public int? Limit { get; init; }

    public int? Bytes { get; init; }

    public ulong Upload { get; init; }

    public ulong Download { get; init; }

    /// <summary>The command's timeout, in milliseconds.</summary>
    public int? TimeoutMs { get; init; }

    /// <summary>The fields that no command recognizes.</summary>
    [JsonExtensionData]
    public Dictionary<string, JsonElement>? Unknown { get; set; }
}

/// <summary>The exception that is thrown when a line of standard input is not a valid command.</summary>
internal sealed class NetRequestException(string message) : Exception(message);
