using Coreutil;
using Coreutil.Core.CommandLine;
using Coreutil.Supervisor.Exec;
using Coreutil.Units;

// The static glibc must not load NSS modules of the host, because this crashes on Debian. Use only files and DNS, and set this before any lookup.
NativeStart.PinNameServices();
NativeStart.IsolateOpenSsl();
string[] commandLine = Environment.GetCommandLineArgs();

// The executor becomes the command of a unit. It must end by every signal that ends the command, so no signal handler may be installed before.
return commandLine switch
{
    [_, Executor.Name] => Executor.Run(),
    [_, EnterRequest.Program] => UnitEnter.Run(),
    _ => await ProcessContext.RunAsync((context, cancel) => Multicall.RunAsync(AppletTable.All, context, commandLine, cancel)),
};
