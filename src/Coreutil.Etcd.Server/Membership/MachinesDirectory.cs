using Coreutil.Etcd.Server.V2;

namespace Coreutil.Etcd.Server.Membership;

/// <summary>
/// Adds the keys <c>/_etcd/machines/NAME</c> and <c>/_etcd/config</c> of etcd 0.4 for old scripts. They are not stored, but made from the member list for each
/// read. Keys that a client has really written below <c>machines</c> take precedence.
/// </summary>
internal static class MachinesDirectory
{
    private const string Top = "_etcd";

    public static StoreView Overlay(StoreView view, string key)
    {
        if (!key.StartsWith("/" + Top, StringComparison.Ordinal) || view.Keys.Find([Top]) is { IsDirectory: false })
        {
            return view;
        }

        var keys = view.Keys.With([Top, "config"], StoreNode.File(AdminConfig.Of(view).ToJson(), view.Index, deadline: null));
        if (keys.Find([Top, "machines"]) is null)
        {
            foreach (var member in ClusterRecords.Members(view).Where(member => member.Name.Length > 0))
            {
                string client = Uri.EscapeDataString(member.ClientUrls.FirstOrDefault() ?? "");
                string peer = Uri.EscapeDataString(member.PeerUrls.FirstOrDefault() ?? "");
                keys = keys.With([Top, "machines", member.Name], StoreNode.File($"etcd={client}&raft={peer}", view.Index, deadline: null));
            }
        }

        return view with { Keys = keys };
    }
}
