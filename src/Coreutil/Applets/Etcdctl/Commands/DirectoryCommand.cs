using System.CommandLine;
using Coreutil.Etcd.Client;

namespace Coreutil.Applets.Etcdctl.Commands;

/// <summary>
/// Implements mkdir, setdir and updatedir. They differ in whether the directory must exist before. They print nothing in any format, except JSON with --strict.
/// </summary>
internal static class DirectoryCommand
{
    public static Command CreateMkdir(EtcdctlSession session) => Create(session, "mkdir", "make a new directory", "<key>", prevExist: false);

    public static Command CreateSetdir(EtcdctlSession session) =>
        Create(session, "setdir", "create a new directory or update an existing directory TTL", "<key>", prevExist: null);

    public static Command CreateUpdatedir(EtcdctlSession session) =>
        Create(session, "updatedir", "update an existing directory", "<key> <value>", prevExist: true);

    private static Command Create(EtcdctlSession session, string name, string description, string usage, bool? prevExist)
    {
        var words = EtcdctlSession.Words(usage);
        var ttl = WriteCommand.TtlOption();
        return session.OnKeys(new(name, description) { words, ttl }, async (parsed, keys, cancel) =>
        {
            var options = new SetOptions(WriteCommand.Ttl(parsed.GetValue(ttl)), prevExist, IsDirectory: true);
            var made = await keys.SetAsync(EtcdctlSession.Key(parsed.GetRequiredValue(words)), null, options, cancel);
            if (session.IsStrictJson(parsed))
            {
                session.Printer(parsed).Print(made);
            }
        });
    }
}
