using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Etcd.Client;

namespace Coreutil.Applets.Etcdctl.Commands;

internal static class EnableV3Command
{
    public static Command Create(EtcdctlSession session)
    {
        var words = EtcdctlSession.Words(" ");
        var command = new Command("enable-v3", "switch the v3 API of the cluster on, for good") { words };
        command.Hidden = true;
        command.SetAction((parsed, cancel) => session.OnBareAsync(
            parsed,
            () => EtcdctlSession.NoWords(parsed.GetRequiredValue(words)),
            async (client, _, limit) =>
            {
                await new MembersApi(client.Http).EnableV3Async(limit);
                session.Answer(parsed, "The v3 API is on\n", writer => writer.WriteBoolean("enabled"u8, true));
                return ExitCode.Success;
            },
            cancel));
        return command;
    }
}
