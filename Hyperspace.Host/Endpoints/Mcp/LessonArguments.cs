using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>Accepts the unambiguous short forms in which models pass lessons and triggers: a text for a lesson, and a single item for a list.</summary>
internal static class LessonArguments
{
    /// <summary>Expands the short forms and reads the arguments. An error about a trigger gets examples.</summary>
    public static T Read<T>(JsonElement arguments, Func<JsonElement, T> read)
    {
        var root = JsonObject.Create(arguments)!;
        var lessons = ToList(root, "lessons");
        for (var i = 0; i < lessons.Count; i++)
        {
            if (lessons[i] is JsonValue text)
            {
                lessons[i] = new JsonObject { ["text"] = text.DeepClone() };
            }
        }

        foreach (var name in (string[])["before", "tool"])
        {
            if (lessons is [JsonObject only] && !only.ContainsKey(name) && root[name] is { } value)
            {
                root.Remove(name);
                only[name] = value;
            }
        }

        foreach (var trigger in lessons.OfType<JsonObject>().Append(root).SelectMany(owner => ToList(owner, "before")).OfType<JsonObject>())
        {
            ToList(trigger, "unless");
        }

        try
        {
            return read(JsonSerializer.SerializeToElement(root, JsonText.Plain));
        }
        catch (JsonRpcException e) when (e.Message.Contains("before", StringComparison.Ordinal))
        {
            throw JsonRpcException.BadParams($"{e.Message} Each lesson has its own list of triggers. {TriggerRules.Examples}");
        }
    }

    private static JsonArray ToList(JsonObject owner, string name)
    {
        if (owner[name] is { } item and not JsonArray)
        {
            owner[name] = new JsonArray(item.DeepClone());
        }

        return owner[name] as JsonArray ?? [];
    }
}
