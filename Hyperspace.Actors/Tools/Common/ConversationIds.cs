using System.Text;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Tools.Common;

/// <summary>Separates the conversations of this peer's projects and tenants, which are all one caller to a worker.</summary>
internal static class ConversationIds
{
    /// <summary>Returns a UUID for a client's conversation ID. It needs this peer's key, so no other tenant can derive it.</summary>
    public static string DeriveConversationId(this PeerIdentity identity, Audience owner, string? tenant, string id) =>
        TaskMessage.ToUuid(identity.Keys.Sign(Encoding.UTF8.GetBytes($"hyperspace conversation\n{owner.Value}\n{tenant}\n{id}")));
}
