using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Etcd.Server.Startup;
using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Import;

/// <summary>
/// Makes the data directory of one member of a new cluster from a file of <c>snapshot save</c>. The store depends only on the file, the
/// list of members and the token, so all members begin with the same one.
/// </summary>
public static class SnapshotRestore
{
    /// <param name="config">The directories, and the settings that found a cluster.</param>
    /// <param name="extraRevisions">Added to the step that each restore makes.</param>
    /// <exception cref="IOException">The file or the directories cannot be used.</exception>
    /// <exception cref="FormatException">The settings do not fit.</exception>
    public static void Run(string path, EtcdConfig config, long extraRevisions, bool mayLackChecksum, Action<string> warn)
    {
        var cluster = InitialCluster.Parse(config.InitialCluster);
        if (BootstrapRules.Refuse(config, cluster) is { } refusal)
        {
            throw new FormatException(refusal);
        }

        NewDataDirectory.DemandEmpty(config.EffectiveDataDirectory);
        NewDataDirectory.DemandEmpty(config.WalDirectory);
        var (saved, hash) = SavedFile.Read(path, mayLackChecksum, warn);
        var keys = saved.View.V3!;

        // With the hash the IDs are new even if the token is not, so a survivor of the old cluster cannot join.
        var members = cluster.Members($"{config.InitialClusterToken}/{hash}/{extraRevisions}");
        var view = saved.View with { V3 = (keys with { Revision = keys.Revision + extraRevisions }).AfterRestore() };
        var machine = new StoreStateMachine(saved with { View = view }, StoreSnapshot.HistoryWindow, TimeProvider.System);
        foreach (var old in machine.Members)
        {
            machine.Record(new MembershipRecord(default, MembershipChangeKind.Remove, old.Id, []));
        }

        foreach (var member in members)
        {
            machine.Record(new MembershipRecord(default, MembershipChangeKind.AddVoter, member.Id, member.PeerUrls));
        }

        ulong self = members.Single(member => member.Name == config.Name).Id;
        var identity = new MemberIdentity(self, MemberIdentity.ClusterId(members.Select(member => member.Id)));
        var snapshot = machine.TakeSnapshot(saved.Position);
        NewDataDirectory.Write(config.EffectiveDataDirectory, config.WalDirectory, snapshot, identity.ToString());
    }
}
