using Akka.Hosting;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Actors.Network.Records;

/// <summary>Primitives that another assembly adds to a peer.</summary>
public abstract class PeerModule
{
    /// <summary>The kinds of public records that the primitives exchange.</summary>
    internal abstract IEnumerable<RecordKind> RecordKinds { get; }

    /// <summary>Registers the module's services.</summary>
    internal abstract void AddServices(IServiceCollection services);

    /// <summary>Registers the module's actors. They start after tools and models, and before tasks resume and the peer joins the network.</summary>
    internal abstract void AddActors(AkkaConfigurationBuilder builder);
}
