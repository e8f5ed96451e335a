using System.Globalization;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Learning.Privacy;
using static Hyperspace.Actors.Learning.Privacy.RunValues;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>Tells the data of one task, such as IDs, amounts and names, from the constants of a tool, such as codes and limits.</summary>
internal static partial class TaskValues
{
    private static readonly HashSet<string> CalendarNames =
    [
        .. DateTimeFormatInfo.InvariantInfo.DayNames.SelectMany(day => new[] { day, day + "s", day[..3] }),
        .. DateTimeFormatInfo.InvariantInfo.MonthNames,
    ];

    /// <summary>Returns the capitalized words that do not start a sentence.</summary>
    public static IEnumerable<string> GetNames(string text) => Name().Matches(text).Select(name => name.Value).Where(name => !CalendarNames.Contains(name));

    /// <summary>Returns the tokens in a call's argument values.</summary>
    public static IEnumerable<string> GetInputs(ReflectedCall call) => GetValues(call).SelectMany(Split);

    /// <summary>Returns the first value in a lesson that belongs to a task of a batch, or null.</summary>
    public static string? Find(string lesson, ReflectionBatch batch)
    {
        var calls = batch.Runs.SelectMany(run => run.Calls).ToList();
        var vocabulary = calls.SelectMany(call => call.Arguments.Select(argument => argument.Name).Append(call.Tool)).SelectMany(Split);
        var errors = calls.Select(call => call.Error).OfType<string>().ToList();
        var inputs = calls.SelectMany(GetInputs).ToHashSet(StringComparer.OrdinalIgnoreCase);
        var tokens = errors.Concat(batch.Runs.Select(run => run.Task)).SelectMany(Split).Concat(inputs);
        var ids = tokens.Where(IsIdentifier).Select(GetDigits).ToHashSet();
        var names = calls.SelectMany(GetValues).Select(AsPhrase).Concat(errors).SelectMany(GetNames).ToHashSet();
        return Split(lesson).Except(vocabulary, StringComparer.OrdinalIgnoreCase).FirstOrDefault(IsTaskData);

        bool IsTaskData(string token)
        {
            if (names.Contains(token) || (ids.Contains(GetDigits(token)) && !IsConstant(token)))
            {
                var stating = batch.Runs.Concat(batch.Earlier).Where(run => States(run, token)).ToList();
                return stating.TrueForAll(run => !run.IsIndependentOf(stating[0]) && !Lists(run, token));
            }

            return inputs.Contains(token) && IsSpecific(token, batch) && !batch.Runs.Any(run => States(run, token));
        }
    }

    /// <summary>Returns the values with which a task, and not the tool, repaired a call.</summary>
    public static IEnumerable<string> GetSupplied(ReflectedRun run)
    {
        var toolWords = run.Failures.SelectMany(failure => Split(failure.Error)).Where(word => !word.Any(char.IsDigit));
        return run
            .Failures.SelectMany(failure => GetInputs(failure.Call with { Arguments = failure.Changes }))
            .Where(token => token.Length > MinIdDigits)
            .Intersect(Split(run.Task), StringComparer.OrdinalIgnoreCase)
            .Except(toolWords, StringComparer.OrdinalIgnoreCase);
    }

    // The first word of a short value can be a name, unlike that of a sentence.
    private static string AsPhrase(string value) => value.AsSpan().Count(' ') < 2 ? $"of {value}" : value;

    // A number other than a unit's factor, or a compound such as a user name that the task supplied.
    private static bool IsSpecific(string token, ReflectionBatch batch)
    {
        if (token.Any(char.IsDigit))
        {
            var isFactorOrEncoding = token is "100" or "100.0" or "1000" or "utf-8" or "UTF-8" or "base64";
            return token.Length >= MinIdDigits && !isFactorOrEncoding;
        }

        var isCompound = !token.All(char.IsLetter);
        return isCompound && batch.Runs.Any(run => Split(run.Task).Contains(token));
    }

    /// <summary>Returns whether an error gives a value as one of its tool's choices, or as an example of a format.</summary>
    public static bool Lists(ReflectedRun run, string token) =>
        !AccountId().IsMatch(token)
        && run.Failures.SelectMany(failure => Choices().Matches(failure.Error)).Any(choices => Split(choices.Value).Contains(token));

    private static IEnumerable<string> GetValues(ReflectedCall call) => call.Arguments.Where(argument => !argument.IsMasked).Select(argument => argument.Value);

    // An ID is recognized even without its prefix.
    private static string GetDigits(string token) =>
        token.Contains('@', StringComparison.Ordinal) ? token.ToLowerInvariant() : string.Concat(token.Where(char.IsDigit));

    /// <summary>Returns whether an error stated a value that the tool had not received. An ID that replaces a similar ID does not count.</summary>
    private static bool States(ReflectedRun run, string token)
    {
        var index = run.Calls.TakeWhile(call => !Split(call.Error ?? "").Contains(token)).Count();
        if (index >= run.Calls.Count)
        {
            return false;
        }

        var received = run.Calls.Take(index + 1).SelectMany(GetInputs).Concat(Split(run.Task));
        var comparesShapes = IsIdentifier(token) || token.Length >= MinNumericIdDigits;
        return !received.Any(input => comparesShapes ? GetShape(input) == GetShape(token) : input == token);
    }

    private static string GetShape(string token) => string.Concat(token.Select(character => char.IsDigit(character) ? '0' : character));

    [GeneratedRegex(
        @"\b(?:(?:be|expected|not) one of|(?:allowed|valid|accepted|supported)(?: values| codes|:)"
            + @"|e\.g\.|such as|must be (?:in |(?=\w+(?:,| or) ))).*?(?:[.;] |\)|$)",
        RegexOptions.IgnoreCase
    )]
    private static partial Regex Choices();

    // The choices can be one customer's cards or addresses.
    [GeneratedRegex(@"@|\p{L}.*\d{4}")]
    private static partial Regex AccountId();

    [GeneratedRegex("""(?<=[\p{L}\d,] ["'(]?)\p{Lu}\p{Ll}{2,}\b""")]
    private static partial Regex Name();
}
