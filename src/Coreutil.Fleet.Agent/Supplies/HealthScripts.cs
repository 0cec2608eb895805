namespace Coreutil.Fleet.Supplies;

/// <summary>
/// Shell scripts that add to a container's unit what its engine lacks for health checks. Each gets the container's name as $0, and the
/// engine's client as its arguments. The unit manager turns $$ into $.
/// </summary>
internal static class HealthScripts
{
    /// <summary>Stands for <c>--sdnotify=healthy</c>. As there, only the start's timeout ends the wait for a running container.</summary>
    public const string Await = $"{WhileRunning} case $$({ReadState}) in "
        + "'running healthy') exit;; "
        + "'running ') echo 'Notify=healthy needs a health check: add HealthCmd='; break;; "
        + "esac; sleep 1; done; exit 1";

    /// <summary>Prints the last check if it has failed, because its output goes with the container.</summary>
    public const string Report =
        Inspect + " '{{range .State.Health.Log}}{{println}}HealthCmd= has ended with {{.ExitCode}}: {{json .Output}}{{end}}' " + Subject
        + " | tail -n 1 | grep '^HealthCmd= has ended with [^0]'";

    /// <summary>Prints each new failure until the first verdict, so that a deployment finds it among the unit's last lines.</summary>
    public const string ReportStart = $"{WhileRunning} sleep 2; state=$$({ReadState}); "
        + $"line=$$({Report}) && [ \"$$line\" != \"$$told\" ] && told=$$line && printf '%%s\\n' \"$$line\"; "
        + "case $$state in 'running starting') ;; running*) exit;; esac; done &";

    /// <summary>Runs the checks of Podman, which leaves that to timers of systemd. It ends if the container has no check.</summary>
    public const string RunChecks = $"[ -d /run/systemd/system ] && exit; {WhileRunning} "
        + $"pause=$$({ReadInterval}) || pause=1; case $$pause in ''|0) exit;; esac; "
        + "\"$$@\" healthcheck run \"$$0\"; sleep $$pause; done >/dev/null 2>&1 &";

    private const string WhileRunning = "while kill -0 $$MAINPID 2>/dev/null; do";
    private const string Inspect = "\"$$@\" container inspect --format";
    private const string Subject = "\"$$0\" 2>/dev/null";
    private const string ReadState = Inspect + " '{{.State.Status}} {{with .State.Health}}{{.Status}}{{end}}' " + Subject;

    private const string ReadInterval =
        Inspect + " '{{if .State.Running}}{{with .Config.Healthcheck}}{{.Interval.Seconds}}{{end}}{{else}}1{{end}}' " + Subject;
}
