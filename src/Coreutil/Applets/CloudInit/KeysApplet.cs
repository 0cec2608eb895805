using System.CommandLine;
using System.Text.Json;
using Coreutil.CloudInit;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Core.Terminals;

namespace Coreutil.Applets.CloudInit;

/// <summary>A hidden applet. coreos-cloudinit starts it to change ssh keys, as its stdin says, with the rights of their user.</summary>
internal static class KeysApplet
{
    public static Applet Declaration { get; } = new()
    {
        Name = AuthorizedKeys.Applet,
        Summary = "changes ssh keys for coreos-cloudinit",
        ManSection = 8,
        CreateCommand = CreateCommand,
        IsHidden = true,
    };

    private static Command CreateCommand(AppletContext context)
    {
        var root = new Argument<string>("ROOT");
        var user = new Argument<string>("USER");
        var command = new Command(Declaration.Name, Declaration.Summary) { root, user };
        command.SetAction((parsed, cancel) => RunAsync(context, parsed.GetRequiredValue(root), parsed.GetRequiredValue(user), cancel));
        return command;
    }

    private static async Task<int> RunAsync(AppletContext context, string root, string name, CancellationToken cancel)
    {
        string input = await context.In.ReadToEndAsync(cancel);
        try
        {
            var users = new UserDatabase(new RootedPath(root).Resolve("/etc/passwd"));
            var user = users.TryFindUser(name) ?? throw new IOException("there is no such user");
            AuthorizedKeys.ChangeAs(root, user, input, Report);
            return ExitCode.Success;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or JsonException)
        {
            context.Error.WriteLine($"coreos-cloudinit: cannot write keys as user {name}: {failure.Reason()}");
            return ExitCode.Failure;
        }

        void Report(string line) => context.Error.WriteLine($"coreos-cloudinit: keys of user {name}: {PlainText.Of(line)}");
    }
}
