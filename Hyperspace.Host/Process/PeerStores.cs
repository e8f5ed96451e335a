using Hyperspace.Actors.Guard.Sharing;
using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Inference.Providers;
using Hyperspace.Actors.Learning;
using Hyperspace.Actors.Matrix;
using Hyperspace.Actors.Memory;
using Hyperspace.Actors.Micropayments;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Network.Circles;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Network.Transport;
using Hyperspace.Actors.Recursive;
using Hyperspace.Actors.Runtime.Cluster;
using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Retention;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Actors.State;
using Hyperspace.Actors.Tools;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.A2a;
using Hyperspace.Host.Endpoints.AgentProtocol;
using Hyperspace.Host.Endpoints.Remoting;

namespace Hyperspace.Host.Process;

/// <summary>
/// Lists the store manifests of all components. A manifest declares the data that a component persists, so every component that persists data must be listed
/// here.
/// </summary>
internal static class PeerStores
{
    /// <summary>The combined list of the data that all components persist.</summary>
    public static StoreManifest All =>
        StoreManifest.Combine(
            IdentityStore.Manifest,
            DataIntegrity.Manifest,
            JournalAccess.Manifest,
            RetentionExtensions.Manifest,
            ClusterStores.Manifest,
            TransportStores.Manifest,
            CirclesStores.Manifest,
            RecordsExtensions.Manifest,
            SharingStores.Manifest,
            ChainStores.Manifest,
            StateStores.Manifest,
            MicropaymentsStores.Manifest,
            TokensJournal.Manifest,
            ReputationStores.Manifest,
            FileStore.Manifest,
            ToolsStores.Manifest,
            ProviderIdStore.Manifest,
            MatrixStores.Manifest,
            VectorStore.Manifest,
            LearningStores.Manifest,
            MemoryStores.Manifest,
            TasksStores.Manifest,
            HostFiles.Manifest,
            ApiToken.Manifest,
            RemoteCertificate.Manifest,
            WebhookNotifier.Manifest,
            ThreadStore.Manifest
        );
}
