using System.CommandLine;
using Coreutil.Etcd.Client;

namespace Coreutil.Applets.Etcdctl.Commands;

internal static class EnableV3Command
{
    public static Command Create(EtcdctlSession session) => session.DefineOnClient(
        new("enable-v3", "switch the v3 API of the cluster on, for good") { Hidden = true },
        usage: " ",
        (_, words) => EtcdctlSession.NoWords(words),
        async (parsed, client, _, limit) =>
        {
            await new MembersApi(client.Http).EnableV3Async(limit);
            session.Answer(parsed, "The v3 API is on\n", writer => writer.WriteBoolean("enabled"u8, true));
        });
}
