using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Runtime.Models.Chat;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>Reads a model's answer of the form <c>{"lessons":[…]}</c>.</summary>
internal static partial class ModelAnswer
{
    /// <summary>Returns the entries, or null if the answer has another format. Models put reasoning, prose and code fences around their JSON.</summary>
    public static List<T?>? Parse<T>(string answer)
        where T : class
    {
        // Reasoning can quote the format or a draft, so an answer that ends within it has no result.
        answer = AnswerText.RemoveThinking(answer);
        if (LessonList().Match(answer) is not { Success: true } start)
        {
            return EmptyAnswer().IsMatch(answer) ? [] : null;
        }

        try
        {
            var reader = new Utf8JsonReader(Encoding.UTF8.GetBytes(answer[(start.Index + start.Length)..]), new() { AllowTrailingCommas = true });
            return JsonSerializer.Deserialize<List<T?>>(ref reader, JsonSerializerOptions.Web);
        }
        catch (JsonException)
        {
            return null;
        }
    }

    [GeneratedRegex("\"lessons\"\\s*:", RegexOptions.RightToLeft)]
    private static partial Regex LessonList();

    [GeneratedRegex(@"^\s*(?:```(?:json)?\s*)?(?:\{\s*\}|\[\s*\])[\s`]*$")]
    private static partial Regex EmptyAnswer();
}
