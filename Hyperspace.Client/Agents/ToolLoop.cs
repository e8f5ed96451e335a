using Microsoft.Extensions.AI;

namespace Hyperspace.Client.Agents;

/// <summary>Inspects the framework's function invocation, whose package this client does not reference.</summary>
internal static class ToolLoop
{
    private static readonly Type? Client = Type.GetType("Microsoft.Extensions.AI.FunctionInvokingChatClient, Microsoft.Extensions.AI");

    public static bool IsPartOf(IChatClient model) => Client is not null && model.GetService(Client) is not null;

    /// <summary>Returns the execution that a function has begun. In an application's own loop, it has no ID and no request.</summary>
    public static ObservedCall GetExecution(string name, AIFunctionArguments arguments)
    {
        var context = Client?.GetProperty("CurrentContext")?.GetValue(null);
        var execution = new ObservedCall("", name, ChatTranscript.ToText(arguments));
        return context?.GetType().GetProperty("CallContent")?.GetValue(context) is FunctionCallContent request && request.Name == name
            ? execution with
            {
                Id = request.CallId,
                Request = request,
            }
            : execution;
    }
}
