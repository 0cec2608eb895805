using System.CommandLine;
using Coreutil.Core.Terminals;

namespace Coreutil.Core.CommandLine;

/// <summary>One program of the binary, with its name, its manual page and its command line.</summary>
public sealed record Applet
{
    public required string Name { get; init; }

    /// <summary>One line for the list of applets.</summary>
    public required string Summary { get; init; }

    public required int ManSection { get; init; }

    /// <summary>Declares options, arguments and actions. It has no side effects, because completion calls it too.</summary>
    public required Func<AppletContext, Command> CreateCommand { get; init; }

    /// <summary>How arguments are read and help is written. A replacement for an upstream program has that program's style.</summary>
    public CommandLineStyle Style { get; init; } = CommandLineStyle.Modern;

    /// <summary>True if standard error has only messages, which a terminal gets wrapped. Log lines and commands to copy must stay whole.</summary>
    public bool WrapsMessages { get; init; }

    /// <summary>
    /// True if the applet writes its user's own files, or runs its user's commands. Any other one lets no further users write to what it
    /// creates, whatever the umask is, because the right to write to a socket or a state directory is that of the daemon's user.
    /// </summary>
    public bool KeepsUmask { get; init; }

    /// <summary>True if only other applets start this one. It is then in no list.</summary>
    public bool IsHidden { get; init; }

    public Task<int> InvokeAsync(AppletContext context, string[] arguments, CancellationToken cancel)
    {
        if (WrapsMessages && context is { ErrorTerminal: { } terminal, Error: var error })
        {
            context = context with { Error = RelayWriter.To(text => error.Write(terminal.Wrap(text))) };
        }

        return Style.InvokeAsync(CreateNamedCommand(context), context, arguments, cancel);
    }

    /// <summary>Creates the command under the applet's name. A <see cref="RootCommand"/> always has the name of the executable, so it is copied.</summary>
    public Command CreateNamedCommand(AppletContext context)
    {
        var declared = CreateCommand(context);
        if (declared is not RootCommand)
        {
            return declared;
        }

        var named = new Command(Name, declared.Description) { Action = declared.Action };
        declared.Arguments.ToList().ForEach(named.Add);
        declared.Options.ToList().ForEach(named.Add);
        declared.Subcommands.ToList().ForEach(named.Add);
        return named;
    }
}
