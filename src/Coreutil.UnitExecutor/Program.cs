using Coreutil.Core.CommandLine;
using Coreutil.Supervisor;
using Coreutil.Supervisor.Exec;

NativeStart.PinNameServices();
if (args is [Executor.Name])
{
    return Executor.Run();
}

// A guard that follows an upgrade has the path in its GuardMemory instead.
string executable = Environment.GetEnvironmentVariable(ExecutorImage.ProgramVariable) ?? "";
Environment.SetEnvironmentVariable(ExecutorImage.ProgramVariable, null);
return await ProcessContext.RunAsync((context, cancel) =>
{
    var unitd = UnitdApplet.Declaration;
    bool isCalledByLink = Path.GetFileName(context.InvokedAs).TrimStart('-') == unitd.Name;
    return unitd.InvokeAsync(context with { ExecutablePath = executable }, isCalledByLink ? args : args[1..], cancel);
});
