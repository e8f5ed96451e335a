using Hyperspace.Actors.Learning.Journal;

namespace Hyperspace.Actors.Learning.Privacy;

/// <summary>One value in the arguments of a call.</summary>
/// <param name="Path">The value's place, such as <c>items[0].sku</c>.</param>
/// <param name="Value">The value as a model may see it.</param>
/// <param name="IsString">Whether the value is a string. Any other value is JSON.</param>
public sealed record CallArgument(string Path, string Value, bool IsString = true)
{
    /// <summary>The last name in the path.</summary>
    public string Name => Path.Split('.')[^1].Split('[')[0];

    /// <summary>Whether the value stands for removed text.</summary>
    internal bool IsMasked => Value.StartsWith("<text", StringComparison.Ordinal);

    /// <summary>The value regardless of its case and its type.</summary>
    internal string Meaning =>
        Value.ToLowerInvariant() switch
        {
            "yes" => "true",
            "no" => "false",
            var other => other,
        };

    /// <summary>A hash of the original value, so that a change of masked text is noticed.</summary>
    internal int Hash { get; init; } = Value.GetHashCode(StringComparison.Ordinal);

    /// <summary>Whether setting the argument after a failure may have switched a check off.</summary>
    internal bool MayOverride { get; init; }
}

/// <summary>A tool call without its result. The error is null if the call succeeded.</summary>
public sealed record ReflectedCall(string Tool, IReadOnlyList<CallArgument> Arguments, string? Error)
{
    /// <summary>The part of the error that a model may read, and a lesson may quote.</summary>
    internal string? VisibleError { get; init; } = Error;

    /// <summary>Returns a tool's name without its provider.</summary>
    internal static string GetName(string tool) => tool[(tool.LastIndexOf('/') + 1)..];

    /// <summary>Reads a stored call.</summary>
    internal static ReflectedCall FromStored(FailureEvidence.Types.Call call)
    {
        var arguments = call.Arguments.Select(a => new CallArgument(a.Path, a.Value, a.IsString) { Hash = a.Hash, MayOverride = a.MayOverride });
        return new(call.Tool, [.. arguments], call.HasError ? call.Error : null);
    }

    /// <summary>Returns the call as it is stored.</summary>
    internal FailureEvidence.Types.Call ToStored()
    {
        var arguments = Arguments.Select(a => new FailureEvidence.Types.Argument
        {
            Path = a.Path,
            Value = a.Value,
            IsString = a.IsString,
            Hash = a.Hash,
            MayOverride = a.MayOverride,
        });
        var call = new FailureEvidence.Types.Call { Tool = Tool, Arguments = { arguments } };
        return Error is null ? call : new(call) { Error = Error };
    }
}
