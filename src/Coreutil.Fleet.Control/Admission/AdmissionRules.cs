using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Admission.Rules;
using Coreutil.Fleet.Data.Rules;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Previews.Rules;

namespace Coreutil.Fleet.Admission;

/// <summary>Judges the state that a command would produce. Each command that creates, changes or removes units asks here.</summary>
public static class AdmissionRules
{
    // The first refusal is reported, so a rule that knows a cause comes before those that see its effects.
    private static readonly (IAdmissionRule Rule, string Code)[] _rules =
    [
        (new OwnerRule(), ErrorCode.OtherApp),
        (new NativeFleetdRule(), ErrorCode.TooOld),
        (new LiveDataRule(), ErrorCode.DataInUse),
        (new AppDataRule(), ErrorCode.DataInUse),
        (new DataOwnerRule(), ErrorCode.OtherApp),
        (new AdoptionRule(), ErrorCode.DataLeftBehind),
        (new AddressRule(), ErrorCode.AddressInUse),
        (new IngressPortRule(), ErrorCode.AddressInUse),
        (new ContainerEngineRule(), ErrorCode.NoMachine),
        (new MissingSecretRule(), ErrorCode.SecretMissing),
        (new CertificateSourceRule(), ErrorCode.SecretMissing),
        (new NewSettingRule(), ErrorCode.TooOld),
        (new LostPasswordRule(), ErrorCode.PasswordLost),
        (new PasswordBypassRule(), ErrorCode.PasswordLost),
        (new ConnectRule(), ErrorCode.ServiceMissing),
        (new ReusedPortRule(), ErrorCode.AddressInUse),
        (new SwitchedDataRule(), ErrorCode.DataLeftBehind),
        (new StagingRule(), ErrorCode.OtherApp),
        (new PreviewSharingRule(), ErrorCode.SharedWithPreview),
        (new ContainerNameRule(), ErrorCode.AddressInUse),
        (new SurgeRule(), ErrorCode.AddressInUse),
        (new SharedDataRule(), ErrorCode.DataInUse),
        (new ContainerTieRule(), ErrorCode.Invalid),
        (new SplitDataRule(), ErrorCode.AddressInUse),
        (new AbsentDataRule(), ErrorCode.DataUnreachable),
        (new PlacementRule(), ErrorCode.DataLeftBehind),
        (new LeftDataRule(), ErrorCode.DataLeftBehind),
        (new ImageVolumeRule(), ErrorCode.DataLeftBehind),
        (new BackupRule(), ErrorCode.Conflict),
        (new LostProtectionRule(), ErrorCode.Conflict),
        (new MembersOnlyRule(), ErrorCode.NoMachine),
        (new PublishedPortRule(), ErrorCode.Invalid),
        (new OpenPortRule(), ErrorCode.NoMachine),
        (new ProgramPathRule(), ErrorCode.NoMachine),
    ];

    /// <summary>A violation that exists already refuses nothing, so that such a cluster can still be deployed and repaired.</summary>
    public static Verdict Judge(Proposal proposal)
    {
        var after = Outcome.After(proposal);
        var before = new Lazy<Outcome>(() => Outcome.Before(proposal));
        var notes = new List<string>();
        foreach (var (rule, code) in _rules)
        {
            var known = new Lazy<HashSet<string>>(() => [.. rule.Find(before.Value).Select(violation => violation.Key)]);
            var tolerated = new List<Violation>();
            foreach (var violation in rule.Find(after))
            {
                if (Refuses(violation, known, proposal))
                {
                    string text = violation.Weight == Weight.UnlessAbandoned ? DescribeAbandoned(after) : violation.Text;
                    return new(text) { Unit = violation.Unit, Code = code };
                }

                tolerated.Add(violation);
            }

            notes.AddRange(tolerated.Select(violation => violation.Text).Distinct().Take(rule.MostTexts));
        }

        return new() { Notes = [.. notes.Distinct()] };
    }

    private static bool Refuses(Violation violation, Lazy<HashSet<string>> known, Proposal proposal) => violation.Weight switch
    {
        Weight.Always => true,
        Weight.IfNew => !known.Value.Contains(violation.Key),
        Weight.IfNewUnlessRollback => !proposal.IsRollback && !known.Value.Contains(violation.Key),
        _ => LeavesData(violation, proposal),
    };

    private static bool LeavesData(Violation violation, Proposal proposal) =>
        violation.Weight == Weight.UnlessAbandoned && !proposal.IsRollback && !proposal.Abandons.Contains(violation.Key);

    /// <summary>Names all such data at once, so that the options which it advises are enough.</summary>
    private static string DescribeAbandoned(Outcome after)
    {
        Violation[] left = [.. _rules.SelectMany(row => row.Rule.Find(after)).Where(one => LeavesData(one, after.Proposal))];
        string options = string.Join(' ', left.Select(one => ShellWord.Line("--abandon", [one.Key])).Distinct());
        string step = after.Proposal.IsDeployment ? "add" : "deploy the file with";
        var causes = left.Select(one => $"{one.Text}: {one.Advice}").Distinct();
        return $"{string.Join('\n', causes)}\nTo go on without that data, which stays on its machine, {step} {options}";
    }
}
