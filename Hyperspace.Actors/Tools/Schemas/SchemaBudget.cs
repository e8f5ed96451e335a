using System.Globalization;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Text.Json;

namespace Hyperspace.Actors.Tools.Schemas;

/// <summary>Abandons a walk over a schema and a value. The message completes a sentence about the value.</summary>
internal sealed class SchemaLimitException(string reason) : Exception(reason);

/// <summary>Bounds the work of one walk over a schema and a value, in proportion to the value's size. This type is not thread-safe.</summary>
/// <param name="valueBytes">The size of the value.</param>
internal sealed class SchemaBudget(int valueBytes) : IEqualityComparer<JsonElement>
{
    // The bytes or members that a scan covers in the time of one step.
    private const int ScannedPerStep = 32;

    private readonly long _maxSteps = SchemaLimits.BaseSteps + ((long)SchemaLimits.StepsPerByte * valueBytes);
    private long _scanned;
    private TimeSpan _backtracking;

    /// <summary>Returns the size of a value's JSON text in bytes.</summary>
    public static int Measure(JsonElement value) => JsonMarshal.GetRawUtf8Value(value).Length;

    /// <exception cref="SchemaLimitException">The subschemas are nested too deeply.</exception>
    public static void RequireDepth(int depth)
    {
        if (depth >= SchemaLimits.MaxNestedSubschemas || !RuntimeHelpers.TryEnsureSufficientExecutionStack())
        {
            throw new SchemaLimitException(
                $"cannot be validated within the limit of {SchemaLimits.MaxNestedSubschemas} nested subschemas. "
                    + "Check the schema for a $ref that leads to itself, or flatten the value"
            );
        }
    }

    /// <exception cref="SchemaLimitException">The steps are used up.</exception>
    public void Spend(long steps = 1) => Scan(steps * ScannedPerStep);

    /// <summary>Spends the steps for a scan over a number of bytes or members.</summary>
    /// <inheritdoc cref="Spend" path="/exception"/>
    public void Scan(long count)
    {
        _scanned += count;
        if (_scanned > _maxSteps * ScannedPerStep)
        {
            var limit = string.Create(CultureInfo.InvariantCulture, $"{_maxSteps:N0} steps for {valueBytes:N0} bytes");
            throw new SchemaLimitException($"cannot be validated within the limit of {limit}. Split the value, or give the schema fewer alternatives");
        }
    }

    /// <exception cref="SchemaLimitException">The time for patterns is used up.</exception>
    public void Backtrack(TimeSpan elapsed)
    {
        _backtracking += elapsed;
        if (_backtracking > SchemaLimits.MaxBacktrackingTime)
        {
            throw new SchemaLimitException(
                $"cannot be validated within the limit of {SchemaLimits.MaxBacktrackingTime.TotalSeconds} seconds for patterns. "
                    + "Split the value, or simplify the schema's patterns"
            );
        }
    }

    /// <summary>Compares two values as JSON Schema does, and spends the steps for it.</summary>
    public bool Equals(JsonElement x, JsonElement y)
    {
        Spend();
        Scan(Measure(x) + Measure(y));
        return JsonElement.DeepEquals(x, y);
    }

    /// <summary>Returns a hash that ignores the order of members and the notation of numbers, and spends the steps for it.</summary>
    public int GetHashCode(JsonElement value)
    {
        Spend();
        Scan(value.ValueKind is JsonValueKind.String or JsonValueKind.Number ? Measure(value) : 0);
        return value.ValueKind switch
        {
            JsonValueKind.String => value.GetString()!.GetHashCode(StringComparison.Ordinal),
            JsonValueKind.Number => value.TryGetDecimal(out var exact) ? exact.GetHashCode() : value.GetDouble().GetHashCode(),
            JsonValueKind.Array => value.EnumerateArray().Aggregate(1, (hash, item) => HashCode.Combine(hash, GetHashCode(item))),
            JsonValueKind.Object => value.EnumerateObject().Aggregate(2, (hash, member) => hash ^ HashCode.Combine(member.Name, GetHashCode(member.Value))),
            var kind => (int)kind,
        };
    }
}
