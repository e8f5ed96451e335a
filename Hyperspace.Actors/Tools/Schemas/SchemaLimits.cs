namespace Hyperspace.Actors.Tools.Schemas;

/// <summary>Limits on a JSON Schema, and on the work of validating one value. A value that needs more work fails with TOO_LARGE, and is not retried.</summary>
internal static class SchemaLimits
{
    /// <summary>The maximum size of a schema, in bytes.</summary>
    public const int MaxBytes = JsonSchema.MaxBytes;

    /// <summary>The maximum nesting depth of a schema, and of a call's parameters.</summary>
    public const int MaxDepth = JsonSchema.MaxDepth;

    /// <summary>The number of steps that a validation may take for a value of any size. A step applies one subschema to one part of the value.</summary>
    public const int BaseSteps = 250_000;

    /// <summary>The number of further steps for each byte of the value. A table with typed columns needs less than one.</summary>
    public const int StepsPerByte = 16;

    /// <summary>The maximum number of subschemas that apply within each other, through references, alternatives and the value's own nesting.</summary>
    public const int MaxNestedSubschemas = 8 * MaxDepth;

    /// <summary>The maximum time that one validation spends on patterns with lookarounds or backreferences, which cannot run in linear time.</summary>
    public static readonly TimeSpan MaxBacktrackingTime = TimeSpan.FromSeconds(5);
}
