{{/* A node with an invalid schedule or time zone does not start. A pattern in the schema could not compare numbers, so they are checked here. */}}

{{/* Fails unless the argument is a standard cron expression that matches a date. The node also knows extensions, such as L and #. */}}
{{- define "myelin.checkSchedule" -}}
{{- if not (regexMatch "^@(yearly|annually|monthly|weekly|daily|midnight|hourly)$" .) -}}
  {{- $error := printf "The backup schedule %q is invalid: %%s. For a backup at 03:00 every day, use \"0 3 * * *\"" . -}}
  {{- $fields := regexSplit " +" (trim . | lower) -1 -}}
  {{- if eq (len $fields) 5 }}{{ $fields = prepend $fields "0" }}{{ end -}}
  {{- if ne (len $fields) 6 }}{{ fail (printf $error "it needs five or six fields") }}{{ end -}}
  {{- $matches := list -}}
  {{- range $i, $field := $fields -}}
    {{- $min := index (list 0 0 0 1 1 0) $i -}}
    {{- $max := index (list 59 59 23 31 12 7) $i -}}
    {{- $stepMax := index (list 60 60 24 31 12 7) $i -}}
    {{- $names := index (list "" "" "" "" "jan feb mar apr may jun jul aug sep oct nov dec" "sun mon tue wed thu fri sat") $i -}}
    {{- $text := ternary (replace "-sun" "-7" $field) $field (eq $i 5) -}}
    {{- range $n, $name := splitList " " $names | compact -}}
      {{- $text = regexReplaceAll (printf "(^|[-,])%s\\b" $name) $text (printf "${1}%d" (add $n $min)) -}}
    {{- end -}}
    {{- $values := list -}}
    {{- range splitList "," $text -}}
      {{- $numbers := regexFindAll "[0-9]+" (replace "*" (printf "%d-%d" $min $max) .) -1 -}}
      {{- if not (regexMatch "^(\\d\\d?|(\\*|\\d\\d?-\\d\\d?)(/\\d\\d?)?)$" .) }}{{ fail (printf $error (cat $field "is not standard cron syntax")) }}{{ end -}}
      {{- $from := first $numbers | atoi -}}
      {{- $to := rest $numbers | first | default (first $numbers) | atoi -}}
      {{- $step := ternary (last $numbers) "1" (contains "/" .) | atoi -}}
      {{- if or (lt $from $min) (gt $from $to) (gt $to $max) (lt $step 1) (gt $step $stepMax) }}{{ fail (printf $error (cat $field "is out of range")) }}{{ end -}}
      {{- $values = concat $values (untilStep $from (add1 $to | int) $step) -}}
    {{- end -}}
    {{- $matches = append $matches $values -}}
  {{- end -}}
  {{- $hasDate := false -}}
  {{- range $day := index $matches 3 }}{{ range $month := index $matches 4 -}}
    {{- $hasDate = or $hasDate (le $day (index (list 0 31 29 31 30 31 30 31 31 30 31 30 31) $month)) -}}
  {{- end }}{{ end -}}
  {{- if not $hasDate }}{{ fail (printf $error "it matches no date") }}{{ end -}}
{{- end -}}
{{- end }}

{{/* Fails unless the argument is a time zone. Helm takes an unknown zone for UTC, and knows none on a machine without time zone data. */}}
{{- define "myelin.checkTimeZone" -}}
{{- $isUnknown := and (eq (dateInZone "MST" 0 .) "UTC") (ne (dateInZone "MST" 0 "Europe/Berlin") "UTC") -}}
{{- if and (not (has . (list "UTC" "Etc/UTC"))) (or $isUnknown (not (regexMatch "^[A-Z][A-Za-z]+/" .))) -}}
{{- fail (printf "The time zone %q is unknown. Use UTC, or an IANA name such as Europe/Berlin" .) -}}
{{- end -}}
{{- end }}
