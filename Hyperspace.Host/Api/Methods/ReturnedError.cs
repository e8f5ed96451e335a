using System.Buffers;
using System.Text.Json;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Reads a tool's error from its output. Frameworks count an error that a tool returns as a success.</summary>
internal static class ReturnedError
{
    private static readonly string[] ReasonNames = ["error", "message", "content", "text"];
    private static readonly SearchValues<string> FailureNames = SearchValues.Create(["\"isError\"", "\"success\"", "\"error\""], StringComparison.Ordinal);
    private static readonly string[] FlagNames = ["isError", "success", "ok"];

    /// <summary>Returns the error of a call with its reason first, or null if the call succeeded.</summary>
    /// <param name="output">The result, or the error that the framework reported.</param>
    /// <param name="isOk">Whether the framework counted the call as a success.</param>
    public static string? Find(string? output, bool isOk)
    {
        // Most results name no failure, and need not be parsed.
        if (isOk && !output.AsSpan().ContainsAny(FailureNames))
        {
            return null;
        }

        output = isOk ? output : ErrorText.ToToolsWords(output ?? "");
        var result = ApiResults.ToJsonElement(output);
        if (isOk && !(result is { ValueKind: JsonValueKind.Object } returned && ErrorObject.IsFailure(returned)))
        {
            return null;
        }

        return result is { ValueKind: JsonValueKind.Object or JsonValueKind.Array } json ? Describe(json) : output ?? "";
    }

    private static JsonElement Get(JsonElement result, string name) => result.TryGetProperty(name, out var value) ? value : default;

    // An MCP result has a list of text blocks, whose text can be JSON again.
    private static string Describe(JsonElement value) =>
        value.ValueKind switch
        {
            JsonValueKind.Object => DescribeObject(value),
            JsonValueKind.Array => string.Join("; ", value.EnumerateArray().Select(Describe)),
            JsonValueKind.String when ApiResults.ToJsonElement(value.GetString()) is { ValueKind: JsonValueKind.Object } nested => DescribeObject(nested),
            _ => $"{value}",
        };

    // The other members follow the reason, because they can list the valid values or mark an outage.
    private static string DescribeObject(JsonElement result)
    {
        var reasons = ReasonNames.Where(name => Get(result, name).ValueKind is JsonValueKind.String or JsonValueKind.Object or JsonValueKind.Array).ToList();
        if (reasons.Count == 0)
        {
            return result.GetRawText();
        }

        var details = result
            .EnumerateObject()
            .Where(member => !reasons.Contains(member.Name) && !IsFlag(member))
            .Select(member => $"\"{member.Name}\": {member.Value.GetRawText()}");
        return string.Join("; ", reasons.Select(name => Describe(Get(result, name))).Concat(details));
    }

    private static bool IsFlag(JsonProperty member) =>
        FlagNames.Contains(member.Name) || (member.Name, $"{member.Value}") is ("type", "text") or ("error", "True") or (_, "");
}
