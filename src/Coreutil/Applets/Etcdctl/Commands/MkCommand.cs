using System.CommandLine;
using Coreutil.Etcd.Client;

namespace Coreutil.Applets.Etcdctl.Commands;

internal static class MkCommand
{
    public static Command Create(EtcdctlSession session)
    {
        var argument = EtcdctlSession.Words("<key> <value>");
        var inOrder = new Option<bool>("--in-order") { Description = "create in-order key under directory <key>" };
        var ttl = WriteCommand.TtlOption();
        var command = new Command("mk", "make a new key with a given value") { argument, inOrder, ttl };
        return session.OnKeys(command, async (parsed, keys, cancel) =>
        {
            string[] words = parsed.GetRequiredValue(argument);
            string key = EtcdctlSession.Key(words);
            string value = await session.ValueAsync(words, cancel);
            var lifetime = WriteCommand.Ttl(parsed.GetValue(ttl));
            session.Printer(parsed).Print(parsed.GetValue(inOrder)
                ? await keys.CreateInOrderAsync(key, value, lifetime, cancel)
                : await keys.SetAsync(key, value, new SetOptions(lifetime, PrevExist: false), cancel));
        });
    }
}
