using System.Text.RegularExpressions;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>A buyer's failed call, and the successful call that followed it.</summary>
/// <param name="Buyer">The buyer's ID.</param>
/// <param name="Failed">The arguments of the failed call.</param>
/// <param name="Retry">The arguments of the successful call.</param>
/// <param name="Run">Both calls, as a model may see them.</param>
internal sealed record CallRepair(string Buyer, List<CallArgument> Failed, List<CallArgument> Retry, ReflectedRun Run)
{
    public CallFailure Failure => Run.Failures[0];

    public static int CountBuyers(IEnumerable<CallRepair> repairs) => repairs.DistinctBy(repair => repair.Buyer).Count();
}

/// <summary>
/// States the form that an argument must have, without a model. A rule holds for every successful call, and several buyers' failed calls broke it. Its words
/// are fixed, and the argument's name is the seller's, so no buyer can write into it.
/// </summary>
internal static partial class ArgumentRules
{
    private const int MaxPatternLength = 32;

    /// <summary>Returns a rule for each argument that has one, with the repairs that it explains.</summary>
    /// <param name="repairs">The repairs of one tool's calls.</param>
    /// <param name="successes">The arguments of that tool's successful calls.</param>
    /// <param name="sellersWords">The words of the tool's description and schema.</param>
    public static IEnumerable<(string Path, string Text, List<CallRepair> Repairs)> Find(
        List<CallRepair> repairs,
        List<List<CallArgument>> successes,
        IReadOnlySet<string> sellersWords
    )
    {
        var paths = repairs.SelectMany(repair => repair.Failed.Concat(repair.Retry)).Select(GetPath).Distinct();
        foreach (var path in paths.Where(path => path.Split('.').All(name => sellersWords.Contains(name.TrimEnd('[', ']')))))
        {
            foreach (var (text, isBroken) in ListRules($"`{path}`", successes.ConvertAll(call => GetValues(call, path))))
            {
                var explained = repairs.FindAll(repair => isBroken(GetValues(repair.Failed, path), GetValues(repair.Retry, path)));
                if (CallRepair.CountBuyers(explained) >= SellerLessonLimits.MinBuyers)
                {
                    yield return (path, text, explained);
                    break;
                }
            }
        }
    }

    /// <summary>Lists the rules that all successful calls obey, the most specific first. A test receives a failed call's values and its retry's.</summary>
    private static IEnumerable<(string Text, Func<List<CallArgument>, List<CallArgument>, bool> IsBroken)> ListRules(
        string name,
        List<List<CallArgument>> calls
    )
    {
        var values = calls.SelectMany(call => call).ToList();
        if (values.Count == 0)
        {
            yield return ($"Omit {name}.", (failed, _) => failed.Count > 0);
            yield break;
        }

        foreach (var (text, isBroken) in values.TrueForAll(value => value.IsString) ? ListStringRules(name, values) : ListNumberRules(name, values))
        {
            // A value that was only respelled shows a format. Any other change may just name something that exists.
            yield return (text, (failed, retry) => failed.Zip(retry).Any(pair => IsRespelled(pair.First, pair.Second) && isBroken(pair.First, pair.Second)));
        }

        if (calls.TrueForAll(call => call.Count > 0))
        {
            yield return ($"Always pass {name}.", (failed, _) => failed.Count == 0);
        }
    }

    private static IEnumerable<(string, Func<CallArgument, CallArgument, bool>)> ListStringRules(string name, List<CallArgument> values)
    {
        if (!values.Exists(argument => argument.Value.Any(char.IsLower)))
        {
            yield return ($"Write {name} in uppercase.", DiffersInCase);
        }

        if (!values.Exists(argument => argument.Value.Any(char.IsUpper)))
        {
            yield return ($"Write {name} in lowercase.", DiffersInCase);
        }

        var pattern = GetPattern(values[0].Value);
        if (pattern.Length is > 0 and <= MaxPatternLength && Pattern().IsMatch(pattern) && values.TrueForAll(other => GetPattern(other.Value) == pattern))
        {
            var form = $"Pass {name} as a string of the form {pattern}, where 9 is a digit, A an uppercase letter and a a lowercase letter.";
            if (pattern.All(char.IsDigit))
            {
                form = $"Pass {name} as a string of exactly {pattern.Length} digits.";
                yield return ($"{form} Pad a shorter number with leading zeros.", (failed, retry) =>
                    failed.Value.Length < pattern.Length && failed.Value.PadLeft(pattern.Length, '0') == retry.Value
                );
            }

            yield return (form, (failed, _) => GetPattern(failed.Value) != pattern);
        }

        yield return ($"Pass {name} as a string.", (failed, _) => !failed.IsString);

        static bool DiffersInCase(CallArgument failed, CallArgument retry) =>
            failed.Value != retry.Value && failed.Value.Equals(retry.Value, StringComparison.OrdinalIgnoreCase);
    }

    private static IEnumerable<(string, Func<CallArgument, CallArgument, bool>)> ListNumberRules(string name, List<CallArgument> values)
    {
        if (values.TrueForAll(argument => !argument.IsString && char.IsDigit(argument.Value[^1])))
        {
            yield return ($"Pass {name} as a number, not as a string.", (failed, _) => failed.IsString);
        }
    }

    private static bool IsRespelled(CallArgument failed, CallArgument retry) => GetSymbols(failed.Value).SequenceEqual(GetSymbols(retry.Value));

    private static IEnumerable<char> GetSymbols(string value) =>
        value.ToUpperInvariant().Where(symbol => char.IsLetterOrDigit(symbol) && symbol != '0').Order();

    private static string GetPattern(string value) =>
        string.Concat(
            value.Select(symbol =>
                symbol switch
                {
                    >= '0' and <= '9' => '9',
                    >= 'A' and <= 'Z' => 'A',
                    >= 'a' and <= 'z' => 'a',
                    _ => symbol,
                }
            )
        );

    private static string GetPath(CallArgument argument) => ArrayIndex().Replace(argument.Path, "[]");

    private static List<CallArgument> GetValues(List<CallArgument> call, string path) => call.FindAll(argument => GetPath(argument) == path);

    [GeneratedRegex(@"\[\d+\]")]
    private static partial Regex ArrayIndex();

    [GeneratedRegex(@"^[9Aa ./:_+#-]+\z")]
    private static partial Regex Pattern();
}
